package controlplane

import "github.com/causeway-net/causeway/internal/model"

// Routers returns the established sessions with peers that are neither nodes nor pods, sorted by address.
func (c *ControlPlane) Routers() []model.Router { return c.speaker.Routers() }
