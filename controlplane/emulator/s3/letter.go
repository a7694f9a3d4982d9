package s3

// An answer to a stack (see Letterboxes) may contain secrets, so it is stored in the object's record, which
// is sealed, and not as content.
const (
	// Letter is the header of the object that has the answer, in base64.
	Letter = "Letter"
	// MaxLetter is AWS's limit on the size of an answer.
	MaxLetter = 4096
)
