package vpcclient

import (
	"net"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strings"
)

var (
	// replacingVariables lists the environment variables that name a CA file which replaces the
	// certificates that a program trusts.
	replacingVariables = []string{"SSL_CERT_FILE", "CURL_CA_BUNDLE", "AWS_CA_BUNDLE", "REQUESTS_CA_BUNDLE", "GIT_SSL_CAINFO", "PIP_CERT"}
	// addingVariables lists the environment variables that name a CA file which is trusted in addition to
	// the defaults. Node and Bun read the first, and Deno the second.
	addingVariables = []string{"NODE_EXTRA_CA_CERTS", "DENO_CERT"}
	// proxyVariables hold this machine's proxy settings, which don't apply to a client in another network.
	proxyVariables = []string{"HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY"}
)

// ownHost lists the names by which a client reaches itself, for example its database. The resolver of a VPC
// knows none of them.
const ownHost = "localhost,127.0.0.1,::1"

// Environment returns the environment for a program that runs in a VPC. It extends base so that the program
// trusts the cluster's CA and, unless proxy is empty, connects through the proxy at that host:port. The
// user's own settings in base are kept where they are compatible.
func (t *Trust) Environment(base []string, proxy string) []string {
	vars := variables{}
	for _, name := range replacingVariables {
		vars.set(name, t.Bundle())
	}
	for _, name := range addingVariables {
		vars.set(name, t.filePath(extraFile))
	}
	vars.set("WGETRC", t.filePath(wgetFile))
	// An empty element in the list stands for PHP's built-in directory.
	vars.set("PHP_INI_SCAN_DIR", lookupVariable(base, "PHP_INI_SCAN_DIR")+string(os.PathListSeparator)+t.filePath(phpFolder))
	java := []string{"-Djavax.net.ssl.trustStore=" + t.filePath(javaFile), "-Djavax.net.ssl.trustStoreType=PKCS12"}
	if proxy != "" {
		java = append(java, vars.useProxy(proxy)...)
		// Node honors this variable from versions 22.21 and 24.5 on, but not in agents that the program
		// creates, as the AWS SDK does. The preloaded file covers those agents and older versions.
		vars.set("NODE_USE_ENV_PROXY", "1")
		vars.set("NODE_OPTIONS", appendOptions(lookupVariable(base, "NODE_OPTIONS"), "--require="+quoteOption(t.filePath(nodeFile), `\`)))
	}
	for i := range java {
		java[i] = quoteOption(java[i], "")
	}
	vars.set("JAVA_TOOL_OPTIONS", appendOptions(lookupVariable(base, "JAVA_TOOL_OPTIONS"), java...))

	env := slices.DeleteFunc(slices.Clone(base), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		return vars.has(name) || slices.ContainsFunc(proxyVariables, func(p string) bool { return strings.EqualFold(p, name) })
	})
	return append(env, vars...)
}

// variables is an environment, as NAME=VALUE strings.
type variables []string

func (v *variables) set(name, value string) { *v = append(*v, name+"="+value) }

func (v variables) has(name string) bool {
	return slices.ContainsFunc(v, func(known string) bool {
		known, _, _ = strings.Cut(known, "=")
		return sameName(known, name)
	})
}

// useProxy sets the proxy variables that most programs obey, and returns the equivalent options for Java.
// It leaves HTTP_PROXY unset, because the proxy accepts only CONNECT and not plain HTTP requests. Programs
// that support ALL_PROXY use SOCKS for http URLs instead.
func (v *variables) useProxy(proxy string) (java []string) {
	http := (&url.URL{Scheme: "http", Host: proxy}).String()
	socks := (&url.URL{Scheme: "socks5h", Host: proxy}).String()
	for _, setting := range [][2]string{{"HTTPS_PROXY", http}, {"ALL_PROXY", socks}, {"NO_PROXY", ownHost}} {
		v.set(setting[0], setting[1])
		// On Windows, variable names are case-insensitive.
		if runtime.GOOS != "windows" {
			v.set(strings.ToLower(setting[0]), setting[1])
		}
	}
	host, port, err := net.SplitHostPort(proxy)
	if err != nil {
		return nil
	}
	return []string{"-Dhttps.proxyHost=" + host, "-Dhttps.proxyPort=" + port}
}

// lookupVariable returns the value of a variable, or "".
func lookupVariable(env []string, name string) string {
	// Search backward, because the last entry with a name takes precedence.
	for _, v := range slices.Backward(env) {
		if known, value, _ := strings.Cut(v, "="); sameName(known, name) {
			return value
		}
	}
	return ""
}

func sameName(a, b string) bool {
	return a == b || runtime.GOOS == "windows" && strings.EqualFold(a, b)
}

// appendOptions appends options to those that the user has set, so that they take precedence.
func appendOptions(options string, more ...string) string {
	return strings.TrimSpace(options + " " + strings.Join(more, " "))
}

// quoteOption returns an option in double quotes if it contains a space. escape is the escape character for
// special characters inside the quotes, or empty if the program that reads the option has none.
func quoteOption(option, escape string) string {
	if !strings.ContainsAny(option, " \t") {
		return option
	}
	if escape != "" {
		option = strings.NewReplacer(escape, escape+escape, `"`, escape+`"`).Replace(option)
	}
	return `"` + option + `"`
}
