package s3

// Letterboxes is an internal bucket that belongs to no real account. CloudFormation creates an object in it
// (a letterbox) to receive the response of a custom resource or a wait condition. The sender has no
// credentials. Its URL contains a secret instead, which must equal the object's header LetterboxSecret.
//
// A response normally replaces the object. If the object's key ends in Signals, many responses can arrive,
// and each is stored as a separate object under that key.
const (
	Letterboxes      = "cloudformation-custom-resource-response"
	LetterboxPath    = "/" + Letterboxes + "/"
	LetterboxAccount = "000000000000"
	LetterboxSecret  = "Secret"
	Signals          = "/Signals"
)

// TagsHeader is the header in which an object stores its tags, encoded like the query of a URL.
const TagsHeader = "X-Amz-Tagging"
