// Command bulk-email sends emails in batches.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/admitd/admit/client"
)

func send(_ context.Context, batch []*client.Claim) error {
	var messages []string
	for _, job := range batch {
		messages = append(messages, job.Tenant+"/"+job.Key) // load each message by its tenant and key
	}
	body, err := json.Marshal(messages)
	if err != nil {
		return err
	}
	provider := http.Client{Timeout: time.Minute}
	if batch[0].Category == "login-code" {
		provider.Timeout = 5 * time.Second
	}
	resp, err := provider.Post(os.Getenv("PROVIDER_URL"), "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusTooManyRequests {
		seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After")) // with 0, admit chooses the delay
		return client.Throttled{RetryAfter: time.Duration(seconds) * time.Second}
	}
	if resp.StatusCode/100 != 2 {
		return client.Failure{Code: fmt.Sprintf("http.%d", resp.StatusCode)}
	}
	var results map[string]string
	if err := json.NewDecoder(resp.Body).Decode(&results); err != nil {
		return err
	}
	for i, job := range batch {
		if result := results[messages[i]]; result == "invalid" {
			job.Fail(client.Dead{Err: errors.New("invalid address")})
		} else if result != "sent" {
			job.Fail(fmt.Errorf("not sent: %s", result))
		}
	}
	return nil // the other jobs are DONE
}

func main() {
	c, err := client.DialEnv()
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	w := client.Worker{
		Client: c, Pool: "email", BatchHandler: send,
		BatchSize: 100, Concurrency: 1000, // 1,000 jobs at once
	}
	if err := w.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
