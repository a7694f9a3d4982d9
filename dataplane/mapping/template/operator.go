package template

import (
	"fmt"
	"math"
	"math/big"

	"github.com/posternhq/postern/dataplane/mapping/jsonpath"
)

type operator uint8

const (
	opOr operator = iota
	opAnd
	opEqual
	opUnequal
	opAtMost
	opAtLeast
	opLess
	opMore
	opAdd
	opSubtract
	opMultiply
	opDivide
	opModulo
)

// maxBits is the maximum size of an integer.
const maxBits = 4096

var errLargeNumber = fmt.Errorf("a number has more than %d bits", maxBits)

type not struct{ of expr }

func (n not) eval(s *state) (any, error) {
	v, err := n.truth(s)
	return v, err
}

func (n not) truth(s *state) (bool, error) {
	v, err := n.of.truth(s)
	return !v, err
}

type binary struct {
	op          operator
	left, right expr
}

func (b *binary) truth(s *state) (bool, error) {
	if b.op >= opAdd {
		return false, nil // as in Velocity
	}
	v, err := b.eval(s)
	return v == true, err
}

func (b *binary) eval(s *state) (any, error) {
	if err := s.spend(1); err != nil {
		return nil, err
	}
	if b.op == opOr || b.op == opAnd {
		v, err := b.left.truth(s)
		if err == nil && v == (b.op == opAnd) {
			v, err = b.right.truth(s)
		}
		return v, err
	}
	left, err := b.left.eval(s)
	if err != nil {
		return nil, err
	}
	right, err := b.right.eval(s)
	if err != nil {
		return nil, err
	}
	switch b.op {
	case opEqual, opUnequal:
		same, err := s.equal(left, right)
		return same == (b.op == opEqual), err
	case opAtMost, opAtLeast, opLess, opMore:
		if !isNumber(left) || !isNumber(right) {
			return false, nil
		}
		return compared(b.op, compare(left, right)), nil
	}
	if b.op == opAdd && !(isNumber(left) && isNumber(right)) {
		return s.join(left, right)
	}
	return calculate(b.op, left, right)
}

func compared(op operator, order int) bool {
	switch op {
	case opAtMost:
		return order <= 0
	case opAtLeast:
		return order >= 0
	case opLess:
		return order < 0
	}
	return order > 0
}

// join concatenates two values, of which at least one must be a string. Otherwise there is no result.
func (s *state) join(left, right any) (any, error) {
	_, l := left.(string)
	_, r := right.(string)
	if !l && !r {
		return nil, nil
	}
	a, err := s.text(left)
	if err != nil {
		return nil, err
	}
	b, err := s.text(right)
	if err != nil {
		return nil, err
	}
	if len(a)+len(b) > MaxOutput {
		return nil, errOutput
	}
	return a + b, s.built(len(a) + len(b))
}

func isNumber(v any) bool {
	switch v.(type) {
	case int64, float64, *big.Int, jsonpath.Decimal:
		return true
	}
	return false
}

func bigInt(v any) (*big.Int, bool) {
	switch v := v.(type) {
	case int64:
		return big.NewInt(v), true
	case *big.Int:
		return v, true
	}
	return nil, false
}

// compare orders two numbers.
func compare(a, b any) int {
	if x, ok := a.(int64); ok {
		if y, ok := b.(int64); ok {
			switch {
			case x < y:
				return -1
			case x > y:
				return 1
			}
			return 0
		}
	}
	if x, ok := bigInt(a); ok {
		if y, ok := bigInt(b); ok {
			return x.Cmp(y)
		}
	}
	x, _ := jsonpath.Float(a)
	y, _ := jsonpath.Float(b)
	switch {
	case x < y:
		return -1
	case x > y:
		return 1
	}
	return 0
}

// calculate applies an arithmetic operator. Like Velocity, it returns nil for non-numeric operands and for
// division by zero.
func calculate(op operator, left, right any) (any, error) {
	if !isNumber(left) || !isNumber(right) {
		return nil, nil
	}
	if a, ok := left.(int64); ok {
		if b, ok := right.(int64); ok && isShort(a) && isShort(b) {
			return short(op, a, b), nil
		}
	}
	if a, ok := bigInt(left); ok {
		if b, ok := bigInt(right); ok {
			return integers(op, a, b)
		}
	}
	a, _ := jsonpath.Float(left)
	b, _ := jsonpath.Float(right)
	switch op {
	case opAdd:
		return a + b, nil
	case opSubtract:
		return a - b, nil
	case opMultiply:
		return a * b, nil
	}
	if b == 0 {
		return nil, nil
	}
	if op == opDivide {
		return a / b, nil
	}
	return math.Mod(a, b), nil
}

// isShort reports whether n is small enough that no operation on two such integers can overflow.
func isShort(n int64) bool { return n == int64(int32(n)) }

// short applies an arithmetic operator to two integers without allocating. Both operands must satisfy
// isShort.
func short(op operator, a, b int64) any {
	switch op {
	case opAdd:
		return a + b
	case opSubtract:
		return a - b
	case opMultiply:
		return a * b
	}
	switch {
	case b == 0:
		return nil
	case op == opDivide:
		return a / b
	}
	return a % b
}

func integers(op operator, a, b *big.Int) (any, error) {
	n := new(big.Int)
	switch op {
	case opAdd:
		n.Add(a, b)
	case opSubtract:
		n.Sub(a, b)
	case opMultiply:
		n.Mul(a, b)
	default:
		if b.Sign() == 0 {
			return nil, nil
		}
		if op == opDivide {
			n.Quo(a, b)
		} else {
			n.Rem(a, b)
		}
	}
	switch {
	case n.IsInt64():
		return n.Int64(), nil
	case n.BitLen() > maxBits:
		return nil, errLargeNumber
	}
	return n, nil
}

// equal implements ==. Numbers are compared numerically, values of the same kind are compared directly, and
// all others by their string form.
func (s *state) equal(a, b any) (bool, error) {
	if isNumber(a) && isNumber(b) {
		return compare(a, b) == 0, nil
	}
	switch x := a.(type) {
	case nil:
		return b == nil, nil
	case string:
		if y, ok := b.(string); ok {
			return x == y, nil
		}
	case bool:
		if y, ok := b.(bool); ok {
			return x == y, nil
		}
	case *jsonpath.List:
		if _, ok := b.(*jsonpath.List); ok {
			return s.same(a, b, 0)
		}
	case *jsonpath.Map:
		if _, ok := b.(*jsonpath.Map); ok {
			return s.same(a, b, 0)
		}
	}
	if b == nil {
		return false, nil
	}
	x, err := s.text(a)
	if err != nil {
		return false, err
	}
	y, err := s.text(b)
	return x == y, err
}

// same implements Java's equals method, for which values of different kinds are never equal.
func (s *state) same(a, b any, depth int) (bool, error) {
	if err := s.spend(1); err != nil {
		return false, err
	}
	if depth > jsonpath.MaxDepth {
		return false, jsonpath.ErrTooLong
	}
	switch x := a.(type) {
	case *jsonpath.List:
		y, ok := b.(*jsonpath.List)
		if !ok || len(x.Items) != len(y.Items) {
			return false, nil
		}
		for i := range x.Items {
			if ok, err := s.same(x.Items[i], y.Items[i], depth+1); !ok || err != nil {
				return false, err
			}
		}
		return true, nil
	case *jsonpath.Map:
		y, ok := b.(*jsonpath.Map)
		if !ok || x.Len() != y.Len() {
			return false, nil
		}
		for _, m := range x.Members() {
			v, ok := y.Load(m.Key())
			if !ok {
				return false, nil
			}
			if ok, err := s.same(m.Value, v, depth+1); !ok || err != nil {
				return false, err
			}
		}
		return true, nil
	case *big.Int:
		y, ok := b.(*big.Int)
		return ok && x.Cmp(y) == 0, nil
	}
	return a == b, nil
}
