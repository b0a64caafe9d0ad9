package targets

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"

	"assent.example/assent/internal/exchange"
	"assent.example/assent/internal/secret"
)

// A Certificate is an assent.TargetCertificate.
type Certificate struct {
	Chain       secret.Source
	PrivateKey  secret.Source
	Authorities secret.Source
}

type clients struct {
	target *http.Client
	// tokens is for the token endpoint (RFC 8705), which the CAs of the target do not verify.
	tokens *http.Client
	// own says that no other call shares the connections.
	own bool
}

func (c clients) closeIdle() {
	if c.own {
		c.target.CloseIdleConnections()
		c.tokens.CloseIdleConnections()
	}
}

// loadCertificate keeps the old pair in use while only one of its files has been replaced.
func loadCertificate(given Certificate, base *http.Client, logger *slog.Logger) (func() clients, error) {
	sources := []secret.Source{given.Chain, given.PrivateKey}
	if !given.Authorities.IsZero() {
		sources = append(sources, given.Authorities)
	}
	var files []*secret.Value[string]
	for at, source := range sources {
		option := "Certificate." + [...]string{"Chain", "PrivateKey", "Authorities"}[at]
		file, err := secret.Load(source, option, logger, func(text string) (string, error) { return text, nil })
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	read := func() (pems [3]string) {
		for at, file := range files {
			pems[at] = file.Get()
		}
		return pems
	}
	pems := read()
	current, err := clientsOf(pems, base)
	if err != nil {
		return nil, fmt.Errorf("the Certificate cannot be used: %w", err)
	}
	var mu sync.Mutex
	return func() clients {
		mu.Lock()
		defer mu.Unlock()
		if latest := read(); latest != pems {
			pems = latest
			if next, err := clientsOf(pems, base); err != nil {
				logger.Warn("assent: a client certificate cannot be used, so the last one stays in use", "error", err)
			} else {
				current.closeIdle()
				current = next
			}
		}
		return current
	}, nil
}

func clientsOf(pems [3]string, base *http.Client) (clients, error) {
	pair, err := tls.X509KeyPair([]byte(pems[0]), []byte(pems[1]))
	if err != nil {
		return clients{}, err
	}
	authorities := x509.NewCertPool()
	if pems[2] != "" && !authorities.AppendCertsFromPEM([]byte(pems[2])) {
		return clients{}, errors.New("its Authorities have no certificate in PEM format")
	}
	tokens, err := exchange.WithTLS(base, func(config *tls.Config) *tls.Config {
		config.Certificates, config.GetClientCertificate, config.ClientSessionCache = []tls.Certificate{pair}, nil, nil
		return config
	})
	if err != nil {
		return clients{}, fmt.Errorf("it %w", err)
	}
	target, err := exchange.WithTLS(tokens, func(config *tls.Config) *tls.Config {
		if pems[2] != "" {
			config.RootCAs = authorities
		}
		return config
	})
	return clients{target, tokens, true}, err
}
