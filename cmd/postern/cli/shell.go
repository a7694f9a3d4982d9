package cli

import "strings"

// assignment returns a shell command that sets variables, each given as NAME=VALUE. It uses PowerShell's
// syntax on Windows. In other shells, the values must not need quoting.
func assignment(system string, variables ...string) string {
	if system != "windows" {
		return "export " + strings.Join(variables, " ")
	}
	var commands []string
	for _, v := range variables {
		name, value, _ := strings.Cut(v, "=")
		commands = append(commands, "$env:"+name+` = "`+value+`"`)
	}
	return strings.Join(commands, "; ")
}
