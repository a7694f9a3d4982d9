version: "2"
linters:
  default: none
  enable:
    - errcheck
    - govet
    - ineffassign
    - staticcheck
    - unused
    - unconvert
    - misspell
  settings:
    staticcheck:
      # ST1005 and friends: error texts that quote AWS's messages keep AWS's case.
      checks: ["all", "-ST1000", "-ST1003", "-ST1005", "-ST1016", "-ST1020", "-ST1021", "-ST1022", "-QF1001", "-QF1008"]
  exclusions:
    # All exclusions are in this file. Checkouts share the linter's cache, whose findings have absolute paths, and the
    # linter cannot read a //nolint comment or a generated file's header from a checkout that no longer exists.
    generated: disable
    paths:
      - \.pb\.go$
    rules:
      # The empty critical section is a wait.
      - path: controlplane/sealing\.go
        text: SA2001
      # The receive is a wait for a write that the closed connection has ended.
      - path: dataplane/integration/direct\.go
        linters: [errcheck]
        source: "^\\s*<-u\\.sent$"
      # The header is sent as it is written, in lower case.
      - path: dataplane/edge/failure\.go
        text: SA1008
      # Temporary is how Accept reports too many open files.
      - path: dataplane/listen/connection\.go
        text: SA1019
      # The limit is signed on FreeBSD.
      - path: internal/fairshare/files_unix\.go
        linters: [unconvert]
      # Closing what was only read, and answers to clients that have gone.
      - linters: [errcheck]
        text: "Error return value of .*(Close|Fprint|Fprintf|Fprintln|Write|SetDeadline|SetReadDeadline|SetWriteDeadline|RemoveAll|Remove|Shutdown). is not checked"
      # Headers that AWS writes in its own case are looked up in that case.
      - linters: [staticcheck]
        text: "SA1008"
        path: _test\.go
