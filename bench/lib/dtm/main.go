// The server of dtm without its web pages and without the clients of service registries, which take far
// longer to build than everything else: what carries out transactions is dtm's own.
package main

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/dtm-labs/dtm/dtmsvr/entry"
)

func main() {
	version := "benchmark"
	if app, _ := entry.Main(&version); app == nil {
		return
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGINT, syscall.SIGTERM)
	<-stop
}
