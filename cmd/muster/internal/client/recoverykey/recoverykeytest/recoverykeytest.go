// Package recoverykeytest has a recovery key file for tests.
package recoverykeytest

// File is recognized as a recovery key file. Its key is invalid.
const File = "# key babd60656c32\nAGE-SECRET-KEY-1QQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQ\n"
