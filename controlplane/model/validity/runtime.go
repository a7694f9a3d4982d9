package validity

import (
	"cmp"
	"slices"
	"strings"
)

// These lists divide the values of Runtime in Lambda's API model (AWS Lambda Developer Guide, "Lambda runtimes").
var (
	currentRuntimes = []string{
		"dotnet10", "java8.al2", "java8.al2023", "java11", "java11.al2023", "java17", "java17.al2023", "java21", "java25",
		"nodejs22.x", "nodejs24.x", "nodejs26.x", "provided.al2023",
		"python3.11", "python3.12", "python3.13", "python3.14", "python3.15", "ruby3.3", "ruby3.4", "ruby4.0",
	}
	// AWS has repeatedly postponed the day from which it refuses deprecatedRuntimes, so Postern accepts them.
	deprecatedRuntimes = []string{
		"dotnet6", "dotnet8", "nodejs16.x", "nodejs18.x", "nodejs20.x", "provided.al2",
		"python3.8", "python3.9", "python3.10", "ruby3.2",
	}
	retiredRuntimes = []string{
		"dotnetcore1.0", "dotnetcore2.0", "dotnetcore2.1", "dotnetcore3.1", "go1.x", "java8",
		"nodejs", "nodejs4.3", "nodejs4.3-edge", "nodejs6.10", "nodejs8.10", "nodejs10.x", "nodejs12.x", "nodejs14.x",
		"provided", "python2.7", "python3.6", "python3.7", "ruby2.5", "ruby2.7",
	}
)

// IsDeprecatedRuntime reports whether AWS has announced that it will refuse a runtime which Postern still accepts.
func IsDeprecatedRuntime(name string) bool { return slices.Contains(deprecatedRuntimes, name) }

func (c *checker) knownRuntime(name string) {
	known := slices.Contains(currentRuntimes, name) || IsDeprecatedRuntime(name) || slices.Contains(retiredRuntimes, name)
	c.require(known, "the runtime '%s' does not exist. Use a runtime such as %s", name, suggestRuntimes(name))
}

func (c *checker) functionRuntime(name string) {
	c.knownRuntime(name)
	c.require(!slices.Contains(retiredRuntimes, name),
		"The runtime parameter of %s is no longer supported for creating or updating AWS Lambda functions. Use a runtime such as %s",
		name, suggestRuntimes(name))
}

// suggestRuntimes lists the current runtimes of the language that a name begins with.
func suggestRuntimes(name string) string {
	similar := slices.DeleteFunc(slices.Clone(currentRuntimes), func(current string) bool {
		return !strings.HasPrefix(strings.ToLower(name), current[:len("java")])
	})
	return cmp.Or(strings.Join(similar, ", "), "provided.al2023")
}
