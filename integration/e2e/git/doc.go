// Package git tests deployments from Git with the real binary, a real cluster, git http-backend and OpenSSH.
// A test that reproduces a public report of another tool names the report.
package git
