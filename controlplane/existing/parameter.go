package existing

import (
	"cmp"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/placeholder"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type parameter struct {
	Type, Value, DataType, Description string
	Version                            int64
}

func (d *parameter) recordKey(it *item) state.Key {
	return it.place.key(statev1.Type_TYPE_PARAMETER, it.id)
}

func (d *parameter) create(l *loader, it *item) error {
	switch {
	case belongsToCDKBootstrap(it.id):
		return errOmitted
	case d.Type == "SecureString":
		// A file may contain the decrypted value.
		d.Value = placeholder.Secret
	case d.Value == "":
		return skip("it has no Value. Add the output of: %s", parameters.exports[0].command(parameters, it.place.Region, it.id))
	}
	_, err := ssmv1.NewSSMClient(l.conn).PutParameter(l.as(it.place, nil), &ssmv1.PutParameterRequest{
		Name:        &it.id,
		Type:        new(cmp.Or(d.Type, "String")),
		Value:       &d.Value,
		DataType:    nonEmpty(d.DataType),
		Description: nonEmpty(d.Description),
		Tier:        new("Intelligent-Tiering"),
	})
	if err != nil || d.Version <= 1 {
		return err
	}
	return l.edit(d.recordKey(it), func(r *statev1.Record) { r.GetParameter().Version.Version = &d.Version })
}
