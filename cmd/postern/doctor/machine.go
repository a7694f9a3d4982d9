package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/internal/fairshare"
	"github.com/posternhq/postern/internal/pattern"
)

// ports checks the default ports of a cluster on this machine.
func ports(ctx context.Context) finding {
	var taken []string
	for _, port := range []int{4753, 4754, 4755, 4756, 4757, 4780, 4781, 4782, 4790, 8443} {
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		ln, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
		if err == nil {
			err = ln.Close()
		}
		if errors.Is(err, syscall.EADDRINUSE) {
			taken = append(taken, address)
		}
	}
	if len(taken) > 0 {
		return problem("ports", "used by other programs: "+strings.Join(taken, ", "), "stop them (`ss -ltnp` names them on Linux, `lsof -iTCP -sTCP:LISTEN` on macOS), or start the cluster with --ports auto")
	}
	return good("ports", "those of a local cluster are free")
}

// leastFiles is the number of open files that an edge or a node needs for a few thousand connections.
const leastFiles = 4096

func openFiles() finding {
	limit, known := fairshare.SystemFileLimit()
	switch {
	case !known:
		return good("open files", "this system has no limit")
	case limit < leastFiles:
		return problem("open files", fmt.Sprintf("a process may open %d, and each connection takes one", limit), "raise the hard limit: `ulimit -Hn`, LimitNOFILE= in a systemd unit, or --ulimit nofile=65536:65536 of a container")
	}
	return good("open files", fmt.Sprintf("a process may open %d", limit))
}

var versionOfCLI = pattern.Lazy(`aws-cli/(\d+)\.(\d+)`)

// awsCLI checks whether the installed AWS CLI obeys AWS_ENDPOINT_URL. A CLI that ignores the variable would
// send the user's commands to the real AWS.
func awsCLI(ctx context.Context) finding {
	const check = "AWS CLI"
	if strings.EqualFold(os.Getenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"), "true") {
		return problem(check, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS is set, so AWS clients call AWS instead of the cluster", "unset it")
	}
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	// Version 1 prints its version to standard error.
	out, err := exec.CommandContext(ctx, "aws", "--version").CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		return good(check, "not installed")
	}
	m := versionOfCLI().FindStringSubmatch(string(out))
	if m == nil && ctx.Err() != nil {
		return problem(check, fmt.Sprintf("`aws --version` did not finish within %v, so its version is unknown", 2*patience),
			"try again when the machine is less busy, or check that `aws --version` prints 1.29, 2.13 or later")
	}
	if m == nil {
		return problem(check, fmt.Sprintf("`aws --version` does not tell its version: %v", err), "install it again")
	}
	major, _ := strconv.Atoi(m[1])
	minor, _ := strconv.Atoi(m[2])
	if major < 2 && minor < 29 || major == 2 && minor < 13 {
		return problem(check, m[0]+" ignores AWS_ENDPOINT_URL, so it calls AWS instead of the cluster",
			"install 1.29, 2.13 or later, or add --endpoint-url to each command")
	}
	return good(check, m[0]+" obeys AWS_ENDPOINT_URL")
}

// folder checks the disk of a data directory, and that one user owns all its files. Without a directory, it
// checks the disk for temporary files, which postern dev uses.
func folder(data string) []finding {
	dir := data
	if dir == "" {
		dir = os.TempDir()
	}
	if _, err := os.Stat(dir); err != nil {
		return []finding{problem("data folder", err.Error(), "correct --data, or run this command as the user of the service")}
	}
	disk := good("disk", "there is room in "+dir)
	if err := cluster.CheckFreeSpace(dir); err != nil {
		disk = problem("disk", err.Error(), "make room: a node goes on by itself then")
	}
	if data == "" {
		return []finding{disk}
	}
	return []finding{disk, owner(data)}
}

// owner checks that the files in a data directory belong to the directory's owner, and that this process
// runs as that user or as root.
func owner(data string) finding {
	const check = "data folder"
	user, known := userOf(data)
	if !known {
		return good(check, data)
	}
	files := []string{data}
	for _, pattern := range []string{"*", "pki/*", "nodes/*", "nodes/*/*", "edges/*", "edges/*/*", "dns/*"} {
		// Glob fails only for a malformed pattern.
		found, _ := filepath.Glob(filepath.Join(data, pattern))
		files = append(files, found...)
	}
	for _, file := range files {
		if other, readable := userOf(file); readable && other != user {
			return problem(check,
				fmt.Sprintf("%s belongs to user %s, and %s to user %s", file, nameOf(other), data, nameOf(user)),
				fmt.Sprintf("chown -R %s %s/", nameOf(user), strings.TrimSuffix(data, "/")))
		}
	}
	if own := os.Geteuid(); own != 0 && own != user {
		return problem(check,
			fmt.Sprintf("%s belongs to user %s, and this is user %s", data, nameOf(user), nameOf(own)),
			"run Postern as "+nameOf(user)+", or choose another --data")
	}
	return good(check, fmt.Sprintf("%s belongs to user %s", data, nameOf(user)))
}
