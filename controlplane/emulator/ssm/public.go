package ssm

import (
	"strings"

	"github.com/posternhq/postern/controlplane/model/image"
	"github.com/posternhq/postern/controlplane/state"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// publicParameters returns AWS's public parameters in a region, by name. They contain the IDs of machine images.
// Every account can read them, and their records belong to no account and are not stored.
func publicParameters(region string) map[string]*statev1.Record {
	all := map[string]*statev1.Record{}
	for name, id := range image.Parameters(region) {
		key := state.Key{Type: statev1.Type_TYPE_PARAMETER, Region: region, ID: name}
		all[name] = state.NewRecord(key, &statev1.Parameter{Version: &ssmv1.ParameterHistory{
			Name:             &name,
			Value:            &id,
			Type:             new("String"),
			DataType:         new("text"),
			Tier:             new("Standard"),
			Version:          new(int64(1)),
			LastModifiedDate: new(float64(image.Published.Unix())),
		}})
	}
	return all
}

// selectsPublic reports whether a filter asks for a path below which there are only public parameters.
func selectsPublic(f *ssmv1.ParameterStringFilter) bool {
	return f.GetKey() == "Path" && len(f.GetValues()) == 1 && strings.HasPrefix(f.GetValues()[0]+"/", image.ParameterPrefix)
}
