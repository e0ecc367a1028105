//go:build !cgo

package orlop

// Without cgo, the build must fail with one error that says why.
var _ = orlop_needs_cgo__install_a_C_compiler_and_set_CGO_ENABLED_to_1
