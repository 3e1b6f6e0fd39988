package receiver_test

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/http/httptest"
	"net/mail"
	"strings"
	"testing"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/receiver"
)

// mailbox is the only session of a mail server, which offers one mechanism.
type mailbox struct {
	mechanism string
	responses []string
	received  chan []byte
}

func (m *mailbox) AuthMechanisms() []string           { return []string{m.mechanism} }
func (*mailbox) Mail(string, *smtp.MailOptions) error { return nil }
func (*mailbox) Reset()                               {}
func (*mailbox) Logout() error                        { return nil }

func checkPassword(_, user, password string) error {
	if user != "me@example.com" || password != "se#cret" {
		return errors.New("wrong password " + password)
	}
	return nil
}

func (m *mailbox) Auth(mechanism string) (sasl.Server, error) {
	if mechanism == sasl.Login {
		return m, nil
	}
	return sasl.NewPlainServer(checkPassword), nil
}

// Next implements the server's side of LOGIN.
func (m *mailbox) Next(response []byte) ([]byte, bool, error) {
	m.responses = append(m.responses, string(response))
	if len(m.responses) < 3 {
		return []byte("Next:"), false, nil
	}
	return nil, true, checkPassword("", m.responses[1], m.responses[2])
}

func (*mailbox) Rcpt(to string, _ *smtp.RcptOptions) error {
	if to != "a+b@example.com" {
		return &smtp.SMTPError{Code: 550, Message: "no user " + to}
	}
	return nil
}

func (m *mailbox) Data(r io.Reader) error {
	content, err := io.ReadAll(r)
	m.received <- content
	return err
}

func TestEmail(t *testing.T) {
	certified := httptest.NewTLSServer(nil)
	certified.Close()
	const login, rest = "me%40example.com:se%23cret@", "example.com?from=me@example.com&to=a+b@example.com"
	for _, c := range []struct{ url, security, mechanism, want string }{
		{"smtp://" + login + rest, "starttls", sasl.Plain, "<nil>"},
		{"smtp://" + login + rest, "starttls", sasl.Login, "<nil>"},
		{"smtps://" + login + rest, "tls", sasl.Plain, "<nil>"},
		{"smtp://" + rest + "&tls=none", "none", sasl.Plain, "<nil>"},
		{"smtp://" + login + rest, "none", sasl.Plain, "does not offer STARTTLS"},
		{"smtp://" + login + rest, "starttls", "XOAUTH2", "neither AUTH PLAIN nor AUTH LOGIN"},
		{"smtp://me:secret@" + rest, "starttls", sasl.Plain, "wrong password ***"},
		{"smtp://" + rest + ",c@example.com", "starttls", sasl.Plain, "recipient 2: 550 5.0.0 no user ***; the other recipients got"},
		{"smtp://example.com?from=a@b.c&to=c@example.com", "starttls", sasl.Plain, "rejected recipient 1"},
	} {
		box := &mailbox{mechanism: c.mechanism, received: make(chan []byte, 1)}
		server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return box, nil }))
		server.ErrorLog = log.New(io.Discard, "", 0)
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		if config := (&tls.Config{Certificates: certified.TLS.Certificates}); c.security == "tls" {
			listener = tls.NewListener(listener, config)
		} else if c.security == "starttls" {
			server.TLSConfig = config
		}
		go func() { _ = server.Serve(listener) }()
		err = parse(t, receiver.Spec{URL: c.url, CA: certificateOf(certified)}).Send(t.Context(), dialing(listener), message(2, hostile))
		server.Close()
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s with %s and %s: got %v, want %s", c.url, c.security, c.mechanism, err, c.want)
		} else if err == nil || errors.Is(err, receiver.ErrPartial) {
			checkMail(t, <-box.received)
		}
	}
}

func checkMail(t *testing.T, content []byte) {
	t.Helper()
	parsed, err := mail.ReadMessage(bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	subject, _ := new(mime.WordDecoder).DecodeHeader(parsed.Header.Get("Subject"))
	body, _ := io.ReadAll(quotedprintable.NewReader(parsed.Body))
	if !strings.HasPrefix(subject, "[CRITICAL] title é") || !strings.HasSuffix(subject, "and 1 more") || parsed.Header.Get("Bcc") != "" ||
		parsed.Header.Get("Message-ID") == "" || bytes.Count(body, []byte("Link: https://muster.example/nodes/n")) != 2 {
		t.Errorf("the subject is %q in:\n%s", subject, content)
	}
}
