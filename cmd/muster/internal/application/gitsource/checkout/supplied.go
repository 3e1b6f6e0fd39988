package checkout

// CheckContent rejects ciphertext and LFS pointers in a file that is supplied alongside a repository. It returns an *Error.
func CheckContent(name string, content []byte) error {
	reason := classify(name, content)
	if reason == "" {
		return nil
	}
	return &Error{Path: name, Reason: reason}
}
