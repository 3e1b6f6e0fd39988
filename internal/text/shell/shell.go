// Package shell formats command lines for a POSIX shell.
package shell

import "strings"

// plain are the characters that have no meaning to a shell within an argument.
const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:,@%+="

// Quote returns a word that a shell reads as the given text. It adds quotes only if the text needs them.
func Quote(text string) string {
	if text != "" && text[0] != '=' && strings.Trim(text, plain) == "" { // zsh expands a leading "=".
		return text
	}
	return singleQuote(text)
}

func singleQuote(text string) string {
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// Join returns the command line of a program and its arguments.
func Join(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = Quote(word)
	}
	if len(words) > 0 && quoted[0] == words[0] && strings.Contains(words[0], "=") { // It would be an assignment.
		quoted[0] = "'" + words[0] + "'"
	}
	return strings.Join(quoted, " ")
}

// JoinQuoted is like Join, but quotes every word. Its output must never change, because it is in stored pod templates.
func JoinQuoted(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = singleQuote(word)
	}
	return strings.Join(quoted, " ")
}
