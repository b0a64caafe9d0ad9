// The application of ../application.ts in Go: the workflow's code, the services and the driver.
//
// Arguments: assent or restate, then the servers. It takes loads over Node's IPC channel, which has one JSON
// value on each line, and ends with its parent.
package main

import (
	"encoding/json"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// serve speaks HTTP/2 too, and returns the URL.
func serve(handler http.Handler) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	go func() { check((&http.Server{Handler: handler, Protocols: &protocols}).Serve(listener)) }()
	return "http://" + listener.Addr().String()
}

func main() {
	d := &driver{placed: map[string]*placed{}}
	services = serve(serviceHandler(d.called))
	start := map[string]func([]string) startOrder{"assent": connectAssent, "restate": connectRestate}[os.Args[1]](os.Args[2:])
	descriptor, err := strconv.Atoi(os.Getenv("NODE_CHANNEL_FD"))
	check(err)
	channel, err := net.FileConn(os.NewFile(uintptr(descriptor), "ipc"))
	check(err)
	messages, replies := json.NewDecoder(channel), json.NewEncoder(channel)
	check(replies.Encode("ready"))
	for l := (load{}); messages.Decode(&l) == nil; {
		check(replies.Encode(d.run(start, l)))
	}
}
