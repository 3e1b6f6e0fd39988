// This file keeps the go command out of node_modules, and these programs out of the module's archive.
module github.com/musterhq/muster/sdk/examples
