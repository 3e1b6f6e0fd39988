package kubeconfig

// NoFile is noFile.
var NoFile = noFile

// Unread is unread.
var Unread = readError

// LoadBeside is Load on a machine whose server wrote the second file.
func LoadBeside(path, serverFile string) (Access, error) { return load(path, "", serverFile) }

// InCluster is inCluster.
var InCluster = inCluster

// UsesServiceAccount is usesServiceAccount.
var UsesServiceAccount = usesServiceAccount
