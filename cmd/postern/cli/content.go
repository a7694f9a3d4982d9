package cli

// MissingContent describes a node that has no intact copy of some content files. It returns an
// empty string if the number is 0.
func MissingContent(files int) string {
	if files == 0 {
		return ""
	}
	return "content of objects or functions is missing or damaged (" + Counted(files, "file") + ")"
}
