package nft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Error is a line of a transaction that cannot be compiled, or that the kernel refuses.
type Error struct {
	Line int // 1-based
	Text string
	Err  error
}

func (e *Error) Error() string { return fmt.Sprintf("%v: %.300s", e.Err, e.Text) }
func (e *Error) Unwrap() error { return e.Err }

// Command returns a line of a script, such as "flush chain" with a chain's name as its argument.
func (t Table) Command(command string, args ...string) string {
	return strings.Join(append([]string{command, t.Family.String(), t.Name}, args...), " ") + "\n"
}

// Deletion returns a script that deletes the table, and that also passes if another process has deleted it.
func (t Table) Deletion() string { return t.Command("add table") + t.Command("delete table") }

// Remove deletes the table, and reports whether it existed.
func (t Table) Remove(ctx context.Context) (bool, error) {
	if exists, err := t.Exists(); !exists {
		return false, err
	}
	if err := Run(ctx, t.Deletion()); err != nil {
		return true, fmt.Errorf("remove %s: %w", t, err)
	}
	return true, nil
}

// Run applies a script as one atomic transaction. The script has one command of nft(8) on each line.
// If a line is the cause of a failure, the error is an *Error. Ranges of a set with a plain key are merged within one
// line only.
func Run(ctx context.Context, script string) error {
	return With(func(c *Conn) error { return (&Writer{c}).Run(ctx, script) })
}

// Run is the function Run on an open socket.
func (w *Writer) Run(ctx context.Context, script string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	lines := strings.Split(strings.TrimSuffix(script, "\n"), "\n")
	b, err := w.compile(lines)
	if err != nil || b.last == 0 {
		return err
	}
	b.delimiter(unix.NFNL_MSG_BATCH_END)
	return w.nameModule(w.commit(b.out.Buf, lines))
}

// ElementChange adds elements to a set, or deletes them.
type ElementChange struct {
	Set      string
	Delete   bool
	Elements []Element
}

// ChangeElements applies changes as one atomic transaction. Unlike Run, it parses no text and queries no set.
func (w *Writer) ChangeElements(t Table, changes []ElementChange) error {
	if len(changes) == 0 {
		return nil
	}
	b := &batch{table: t}
	b.delimiter(unix.NFNL_MSG_BATCH_BEGIN)
	for _, c := range changes {
		if c.Delete {
			b.changeElements(unix.NFT_MSG_DELSETELEM, 0, &set{name: c.Set}, c.Elements)
		} else {
			b.changeElements(unix.NFT_MSG_NEWSETELEM, unix.NLM_F_CREATE, &set{name: c.Set}, c.Elements)
		}
	}
	b.out.RequestAck(b.last)
	b.delimiter(unix.NFNL_MSG_BATCH_END)
	return w.commit(b.out.Buf, nil)
}

// compile returns a batch without its end.
func (c *Conn) compile(lines []string) (*batch, error) {
	b := &batch{conn: c, sets: map[setName]*set{}}
	b.delimiter(unix.NFNL_MSG_BATCH_BEGIN)
	for i, text := range lines {
		if text == "" {
			continue
		}
		b.scanner, b.line = scanner{rest: text}, uint32(i+1)
		if b.command(); b.err != nil {
			return nil, &Error{i + 1, text, b.err}
		}
	}
	if b.last != 0 {
		b.out.RequestAck(b.last)
	}
	return b, nil
}

// commit sends a batch and returns its first error.
func (c *Conn) commit(batch []byte, lines []string) error {
	// A batch must be one datagram.
	if err := unix.SetsockoptInt(c.sock.FD, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, len(batch)+1<<16); err != nil {
		return fmt.Errorf("nf_tables: send buffer: %w", err)
	}
	var refused error
	acknowledged := false
	err := c.exchange(batch, func(m nlmsg.Message) {
		switch line := int(m.Seq); {
		case m.Type != unix.NLMSG_ERROR || refused != nil:
		case m.Errno() == 0:
			acknowledged = true
		case line >= 1 && line <= len(lines):
			refused = &Error{line, lines[line-1], explain(m.Errno())}
		case m.Errno() == unix.EOPNOTSUPP: // the reply to the start of the batch
			refused = &ModuleError{"nf_tables", m.Errno()}
		default:
			refused = fmt.Errorf("nf_tables: %w", explain(m.Errno()))
		}
	})
	switch {
	case refused != nil:
		return refused
	case err == nil && !acknowledged:
		return errors.New("nf_tables: the kernel did not acknowledge the transaction")
	}
	return err
}

func explain(errno unix.Errno) error {
	if errno == unix.ENOENT || errno == unix.EOPNOTSUPP {
		return fmt.Errorf("%w (an object or a kernel module is missing)", errno)
	}
	return errno
}

// batch compiles commands to netlink messages.
type batch struct {
	scanner
	conn   *Conn
	out    nlmsg.Encoder
	last   int    // offset of the last message of a command
	line   uint32 // number of the current line, used as the sequence number of its messages
	table  Table  // of the current line
	sets   map[setName]*set
	setIDs uint32
}

type setName struct {
	table Table
	name  string
}

func (b *batch) delimiter(msg uint16) {
	at := b.out.Begin(msg, 0, 0)
	b.out.Buf = append(b.out.Buf, unix.AF_UNSPEC, unix.NFNETLINK_V0, 0, unix.NFNL_SUBSYS_NFTABLES)
	b.out.End(at)
}

// message appends a message about the current table.
func (b *batch) message(msg, flags uint16, attrs func(*nlmsg.Encoder)) {
	b.last = begin(&b.out, b.table.Family, msg, flags, b.line)
	b.out.Text(unix.NFTA_TABLE_NAME, b.table.Name) // attribute 1 of every message
	attrs(&b.out)
	b.out.End(b.last)
}

// command compiles one line.
func (b *batch) command() {
	command := b.next() + " " + b.next()
	b.table = Table{choose(&b.scanner, families, b.next()), b.next()}
	named := func(msg, attr uint16) {
		b.message(msg, 0, func(e *nlmsg.Encoder) { e.Text(attr, b.next()) })
	}
	switch command {
	case "add table":
		b.addTable()
	case "delete table":
		b.message(unix.NFT_MSG_DELTABLE, 0, func(*nlmsg.Encoder) {})
	case "add chain":
		b.addChain()
	case "flush chain":
		named(unix.NFT_MSG_DELRULE, unix.NFTA_RULE_CHAIN)
	case "delete chain":
		named(unix.NFT_MSG_DELCHAIN, unix.NFTA_CHAIN_NAME)
	case "add rule":
		b.addRule()
	case "add flowtable":
		b.addFlowtable()
	case "add set", "add map":
		x := b.setDefinition(b.next())
		b.sets[setName{b.table, x.name}] = x
		b.addSet(x)
	case "flush set", "flush map":
		named(unix.NFT_MSG_DELSETELEM, unix.NFTA_SET_ELEM_LIST_SET)
	case "delete set", "delete map":
		named(unix.NFT_MSG_DELSET, unix.NFTA_SET_NAME)
	case "add element":
		x := b.namedSet(b.next())
		b.changeElements(unix.NFT_MSG_NEWSETELEM, unix.NLM_F_CREATE, x, b.elements(x, b.entries(x.key)))
	case "delete element":
		x := b.namedSet(b.next())
		b.changeElements(unix.NFT_MSG_DELSETELEM, 0, x, b.elements(x, b.entries(x.key)))
	default:
		b.fail("command %q is not supported", command)
	}
	if token := b.peek(); token != "" {
		b.fail("unexpected %q", token)
	}
}

// block parses an optional block in braces. statement is called after the first token of each statement.
func (b *batch) block(statement func(keyword string)) {
	if !b.accept("{") {
		return
	}
	for b.err == nil && !b.accept("}") {
		statement(b.next())
		b.expect(";")
	}
}

// attrTableUserdata is NFTA_TABLE_USERDATA. Kernels before 5.10 ignore it.
const attrTableUserdata = 6

func (b *batch) addTable() {
	b.message(unix.NFT_MSG_NEWTABLE, unix.NLM_F_CREATE, func(e *nlmsg.Encoder) {
		e.Big32(unix.NFTA_TABLE_FLAGS, 0)
		b.block(func(keyword string) {
			if keyword != "comment" {
				b.fail("%q is not supported in a table", keyword)
			}
			e.Bytes(attrTableUserdata, appendComment(nil, udataComment, b.text())...)
		})
	})
}

func (b *batch) addChain() {
	b.message(unix.NFT_MSG_NEWCHAIN, unix.NLM_F_CREATE, func(e *nlmsg.Encoder) {
		e.Text(unix.NFTA_CHAIN_NAME, b.next())
		b.block(func(keyword string) {
			if keyword != "type" {
				b.fail("%q is not supported in a chain", keyword)
			}
			e.Text(unix.NFTA_CHAIN_TYPE, b.next())
			b.expect("hook")
			hook := slices.Index(hooks, b.next())
			b.expect("priority")
			priority, err := strconv.ParseInt(b.next(), 10, 32)
			if hook < 0 || err != nil {
				b.fail("a base chain needs an IP hook and a numeric priority")
			}
			nest(e, unix.NFTA_CHAIN_HOOK, func() {
				e.Big32(unix.NFTA_HOOK_HOOKNUM, uint32(hook))
				e.Big32(unix.NFTA_HOOK_PRIORITY, uint32(priority))
			})
		})
	})
}

func (b *batch) addRule() {
	chain := b.next()
	r := &rule{batch: b}
	if b.table.Family != INet {
		r.family = b.table.Family
	}
	for b.peek() != "" && b.peek() != "comment" {
		r.statement()
	}
	b.message(unix.NFT_MSG_NEWRULE, unix.NLM_F_CREATE|unix.NLM_F_APPEND, func(e *nlmsg.Encoder) {
		e.Text(unix.NFTA_RULE_CHAIN, chain)
		e.Bytes(unix.NFTA_RULE_EXPRESSIONS|nlmsg.Nested, r.exprs.Buf...)
		if b.accept("comment") {
			e.Bytes(unix.NFTA_RULE_USERDATA, appendComment(nil, udataComment, b.text())...)
		}
	})
}
