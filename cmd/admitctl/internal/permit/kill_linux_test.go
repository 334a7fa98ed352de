package permit

import (
	"bufio"
	"io"
	"os/exec"
	"testing"
)

func TestKillTreeEndsGrandchildren(t *testing.T) {
	cmd := exec.Command("sh", "-c", `sh -c 'echo started; sleep 5; echo survived'; true`)
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	out := bufio.NewReader(pipe)
	if _, err := out.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	if err := killTree(cmd.Process); err != nil {
		t.Fatal(err)
	}
	if rest, _ := io.ReadAll(out); len(rest) > 0 {
		t.Errorf("the command's child went on, and wrote %q", rest)
	}
	if cmd.Wait() == nil {
		t.Error("the command was not killed")
	}
}
