package policy

import (
	"errors"
	"strings"

	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
)

// This file joins the selectors of a policy or a rule into one selector of an object's own and inherited labels. It
// follows libcalico-go/lib/backend/syncersv1/updateprocessors. A negated selector of namespaces or service accounts
// therefore also matches the objects that have none.

var (
	hasNamespace = selector.Has(labelNamespace)
	hasAccount   = selector.Has(labelAccount)
	isPod        = selector.In(labelOrchestrator, orchestrator)
)

// subject returns the selector of the endpoints that a policy applies to.
func (c *compiler) subject(p *model.Policy) *selector.Selector {
	own, everyAccount := p.Subject.Selector, selector.All()
	if p.ID.Namespace == "" && !p.ID.Kind.PodsOnly() {
		// Calico replaces the text all() in the joined selector of a global policy, so also in .spec.selector.
		everyAccount = hasAccount
		if p.Subject.NamespaceSelector != "" {
			own = strings.ReplaceAll(own, "all()", hasNamespace.String())
		} else if p.Subject.ServiceAccountSelector != "" {
			own = strings.ReplaceAll(own, "all()", hasAccount.String())
		}
	}
	of := []*selector.Selector{
		c.selector(".spec.selector", own),
		c.inherited(".spec.namespaceSelector", p.Subject.NamespaceSelector, namespacePrefix, hasNamespace, selector.All()),
		c.inherited(".spec.serviceAccountSelector", p.Subject.ServiceAccountSelector, accountPrefix, everyAccount, selector.All()),
	}
	if p.ID.Namespace != "" {
		of = append(of, selector.In(labelNamespace, p.ID.Namespace))
	}
	if p.ID.Kind.PodsOnly() {
		of = append(of, isPod)
	}
	return selector.And(of...)
}

// matching returns the selector of the objects that one end of a rule matches, with its NotSelector. It returns nil if
// the end also matches addresses that belong to no object.
func (c *compiler) matching(field string, e *model.EntityRule) *selector.Selector {
	positive := e.Selector != "" || e.NamespaceSelector != "" || len(e.ServiceAccounts) > 0 || e.ServiceAccountSelector != ""
	if !positive && (e.NotSelector == "" || c.id.Namespace == "") {
		return nil
	}
	of := []*selector.Selector{
		c.selector(field+".selector", e.Selector),
		c.inherited(field+".namespaceSelector", e.NamespaceSelector, namespacePrefix, hasNamespace, selector.Not(hasNamespace)),
		c.inherited(field+".serviceAccounts.selector", e.ServiceAccountSelector, accountPrefix, selector.All(), selector.All()),
	}
	if e.NotSelector != "" {
		of = append(of, selector.Not(c.selector(field+".notSelector", e.NotSelector)))
	}
	if len(e.ServiceAccounts) > 0 {
		of = append(of, selector.In(labelAccount, e.ServiceAccounts...))
	}
	if e.NamespaceSelector == "" && c.id.Namespace != "" {
		of = append(of, selector.In(labelNamespace, c.id.Namespace))
	}
	if c.id.Kind.PodsOnly() {
		of = append(of, isPod)
	}
	return selector.And(of...)
}

// selector parses a selector of an object's own labels. There global() matches everything.
func (c *compiler) selector(field, text string) *selector.Selector {
	s := c.parse(field, text)
	if s.NamesGlobal() {
		s = s.Rewrite("", selector.All(), selector.All())
	}
	return s
}

// inherited parses a selector of the labels that have a prefix. all and global replace all() and global().
func (c *compiler) inherited(field, text, prefix string, all, global *selector.Selector) *selector.Selector {
	if text == "" {
		return selector.All()
	}
	return c.parse(field, text).Rewrite(prefix, all, global)
}

// parse records a problem and returns all() if the text is no selector.
func (c *compiler) parse(field, text string) *selector.Selector {
	if s, ok := c.parsed[text].(*selector.Selector); ok {
		return s
	}
	s, err := selector.Parse(text)
	var syntax *selector.Error
	switch {
	case err == nil:
		return s
	case errors.As(err, &syntax):
		c.wrong(field, "%q: column %d: expected %s, found %s", syntax.Selector, syntax.Column, syntax.Expected, syntax.Found)
	default:
		c.wrong(field, "%v", err)
	}
	return selector.All()
}
