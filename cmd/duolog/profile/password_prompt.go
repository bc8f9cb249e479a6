package profile

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/duolog/duolog/internal/text"
)

// AskForPassword reads the password of --login from the terminal, if there is one and no option gives the password.
func (o Options) AskForPassword(stdin io.Reader, prompt io.Writer) error {
	terminal, ok := stdin.(*os.File)
	if !ok || o["login"] == "" || o[PasswordOption]+o["login-password-file"] != "" ||
		!term.IsTerminal(int(terminal.Fd())) {
		return nil
	}
	// In raw mode, Ctrl-C ends the read instead of leaving the terminal without echo.
	state, err := term.MakeRaw(int(terminal.Fd()))
	if err != nil {
		return fmt.Errorf("cannot read the password: %w", err)
	}
	screen := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{terminal, prompt}, "")
	o[PasswordOption], err = screen.ReadPassword("Password for " + text.Name(o["login"]) + ": ")
	if errors.Is(err, io.EOF) {
		err = errors.New("no password was entered")
	}
	return errors.Join(err, term.Restore(int(terminal.Fd()), state))
}
