package s3

// A response to a stack (see Letterboxes) may contain secrets, so it is stored in the object's encrypted
// record rather than as the object's content.
const (
	// Letter is the object header that holds the response in base64.
	Letter = "Letter"
	// MaxLetter is AWS's limit on the size of an answer.
	MaxLetter = 4096
)
