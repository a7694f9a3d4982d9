package s3

// The response of a CloudFormation custom resource or wait condition (see Letterboxes) may contain secrets.
// It is therefore stored in the object's encrypted record rather than as the object's content.
const (
	// Letter is the object header that holds the response in base64.
	Letter = "Letter"
	// MaxLetter is AWS's limit, in bytes, on the response of a custom resource.
	MaxLetter = 4096
)
