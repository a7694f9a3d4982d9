package netx

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestParseTable(t *testing.T) {
	const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:1538 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1
   1: 00000000:0050 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 2
   2: 0000000000000000FFFF00000401477F:01BB 00000000000000000000000000000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 3
   3: broken 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4
   4: 00000000000000000000000000000000:1F90 00000000000000000000000000000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 5
   5: 0100007F:9C40 0100007F:1538 01 00000000:00000000 00:00000000 00000000     0        0 6
`
	sockets, err := parseTable(strings.NewReader(table))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range sockets {
		got = append(got, s.At.String()+" "+s.Inode)
	}
	if diff := cmp.Diff([]string{"127.0.0.1:5432 1", "0.0.0.0:80 2", "127.71.1.4:443 3", "[::]:8080 5"}, got); diff != "" {
		t.Errorf("the result differs from the expected value:\n%s", diff)
	}
	if got, err := parseTable(strings.NewReader("")); got != nil || err != nil {
		t.Errorf("an empty table has %v, %v", got, err)
	}
}
