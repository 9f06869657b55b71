package builtin

import (
	"context"
	"encoding/json"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
)

// Get returns a request for the JSON at a path, such as /version.
func (c *Client) Get(path ...string) *rest.Request {
	return c.CoreV1().client.Get().AbsPath(path...).SetHeader("Accept", runtime.ContentTypeJSON)
}

// GetInto decodes the JSON at a path.
func (c *Client) GetInto(ctx context.Context, to any, path ...string) error {
	result := c.Get(path...).Do(ctx)
	if err := result.Error(); err != nil {
		return err
	}
	body, _ := result.Raw() // it has returned the same error
	return json.Unmarshal(body, to)
}
