package stagelog

// Level says which lines of an execution log are written.
type Level uint8

const (
	Off Level = iota
	Error
	Info
)

// LevelOf parses a loggingLevel. An empty level disables the log.
func LevelOf(text string) Level {
	switch text {
	case "ERROR":
		return Error
	case "INFO":
		return Info
	}
	return Off
}
