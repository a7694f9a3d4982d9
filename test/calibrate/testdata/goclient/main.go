// Command goclient calls a URL over a new connection each time, and logs each request like client.sh.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"time"
)

func main() {
	file, err := os.Create(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for {
		start := time.Now()
		result := "error"
		if response, err := client.Get(os.Args[1]); err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK {
			result = "ok"
		}
		end := time.Now()
		fmt.Fprintf(file, "%f %f %s\n", float64(start.UnixMicro())/1e6, float64(end.UnixMicro())/1e6, result)
		fmt.Println(result, end.Sub(start))
		time.Sleep(100 * time.Millisecond)
	}
}
