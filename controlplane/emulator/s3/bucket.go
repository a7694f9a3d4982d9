package s3

// Letterboxes is an internal bucket that belongs to no real account. Each object in it is a letterbox, to
// which a custom resource or a wait condition sends its response for a stack. The sender has no
// credentials, only a URL that contains the value of the object's header LetterboxSecret. A response
// replaces the letterbox. If the key ends in Signals, many responses can arrive, and each is stored under a
// key below the letterbox.
const (
	Letterboxes      = "cloudformation-custom-resource-response"
	LetterboxPath    = "/" + Letterboxes + "/"
	LetterboxAccount = "000000000000"
	LetterboxSecret  = "Secret"
	Signals          = "/Signals"
)

// TagsHeader is the header in which an object stores its tags, encoded like the query of a URL.
const TagsHeader = "X-Amz-Tagging"
