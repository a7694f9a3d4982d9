package s3

// Letterboxes is a bucket of no account. An object in it is a letterbox: those who have no credentials, but
// a URL, put their answers to a stack there. Its header LetterboxSecret is in the URL, and an answer replaces
// the letterbox. If the key ends with Signals, many answers may come, and go to keys below it.
const (
	Letterboxes      = "cloudformation-custom-resource-response"
	LetterboxPath    = "/" + Letterboxes + "/"
	LetterboxAccount = "000000000000"
	LetterboxSecret  = "Secret"
	Signals          = "/Signals"
)

// TagsHeader is that of an object's headers which has its tags, as the query of a URL.
const TagsHeader = "X-Amz-Tagging"
