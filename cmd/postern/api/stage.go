package api

import (
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// stageName is a stage as it is written on the command line: API/STAGE.
type stageName struct {
	// API is the API's id or name. findGiven resolves it.
	API   string
	Stage string
}

// parseStageName parses API/STAGE. It splits at the last slash, because only the API's name can contain one.
func parseStageName(text string) (stageName, error) {
	slash := strings.LastIndexByte(text, '/')
	if slash <= 0 || slash == len(text)-1 {
		return stageName{}, cli.Usagef(
			"%q must be API/STAGE, such as petstore/test; `postern api list` lists the APIs and their stages", text)
	}
	return stageName{API: text[:slash], Stage: text[slash+1:]}, nil
}
