package watch

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// annotationDSCP is read on Pods and HostEndpoints.
const annotationDSCP = annotationLimits + "dscp"

// dscpNames are the names that Calico accepts (RFC 2474, RFC 2597, RFC 3246). CS7 is not among them.
var dscpNames = map[string]uint8{
	"DF": 0, "EF": 46, "CS0": 0, "CS1": 8, "CS2": 16, "CS3": 24, "CS4": 32, "CS5": 40, "CS6": 48,
	"AF11": 10, "AF12": 12, "AF13": 14, "AF21": 18, "AF22": 20, "AF23": 22,
	"AF31": 26, "AF32": 28, "AF33": 30, "AF41": 34, "AF42": 36, "AF43": 38,
}

// readDSCP returns the zero DSCP if the annotation is absent or invalid.
func readDSCP(annotations map[string]string) (model.DSCP, error) {
	text, ok := annotations[annotationDSCP]
	if !ok {
		return model.DSCP{}, nil
	}
	if n, err := strconv.ParseUint(text, 10, 6); err == nil {
		return model.DSCP{Set: true, Value: uint8(n)}, nil
	}
	if n, ok := dscpNames[strings.ToUpper(strings.TrimSpace(text))]; ok {
		return model.DSCP{Set: true, Value: n}, nil
	}
	return model.DSCP{}, fmt.Errorf("is %q; must be 0 to 63, DF, EF, CS0 to CS6, or AF11 to AF43; it is ignored", text)
}

// hostDSCP returns the DSCP of a HostEndpoint. An invalid value leaves the endpoint's policies applied.
func (c *checker) hostDSCP(annotations map[string]string, hasAddresses bool) model.DSCP {
	dscp, err := readDSCP(annotations)
	if err != nil {
		c.ignored(annotation(annotationDSCP), "%v", err)
	} else if dscp.Set && !hasAddresses {
		c.ignored(annotation(annotationDSCP), "is ignored without expectedIPs; list the source addresses of the packets there")
	}
	return dscp
}
