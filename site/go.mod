// This file keeps the go command out of node_modules, and the TypeScript sources out of the module's archive.
module github.com/musterhq/muster/site
