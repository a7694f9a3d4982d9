package projectcheck

import "slices"

// PointCommandsAt makes the report's commands call the cluster at a URL.
func (r *Report) PointCommandsAt(api string) {
	r.Cluster = api
	for _, command := range r.commands() {
		*command += " --api " + api
	}
}

// RemoveCommands removes the commands, which all need the cluster. It reports whether a finding had one.
func (r *Report) RemoveCommands() (hadCommand bool) {
	hadCommand = slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Command != "" })
	for _, command := range r.commands() {
		*command = ""
	}
	return hadCommand
}

// commands returns the fields of the report that hold a command.
func (r *Report) commands() (all []*string) {
	for i := range r.Findings {
		all = append(all, &r.Findings[i].Command)
	}
	for _, s := range r.Stages {
		for i := range s.Access {
			all = append(all, &s.Access[i].Command)
		}
	}
	return slices.DeleteFunc(all, func(command *string) bool { return *command == "" })
}
