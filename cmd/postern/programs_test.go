package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
)

// beTestClient prints the response to each URL among its arguments, and exits with 3 unless all have the status 200.
func beTestClient() {
	code := 0
	for _, url := range os.Args[1:] {
		response, err := http.Get(url)
		if err != nil {
			fmt.Println(err)
			os.Exit(3)
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if fmt.Printf("%s\n", body); err != nil || response.StatusCode != http.StatusOK {
			code = 3
		}
	}
	os.Exit(code)
}

// beTestServer serves at $PORT until it is asked for /exit.
func beTestServer() {
	http.HandleFunc("/exit", func(http.ResponseWriter, *http.Request) { log.Fatal("out of stock") })
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		fmt.Println("serving", r.URL.Path)
		fmt.Fprint(w, "served")
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}
