// See releasedClient in clients_test.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func main() {
	tenant, provider := os.Args[1], os.Args[2]
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	c, err := client.DialEnv()
	check(err)
	defer c.Close()

	var producer sync.WaitGroup
	producer.Go(func() {
		for i := 0; running.Err() == nil; i++ {
			check(c.Do(context.Background(), client.Work{Pool: "calls", Tenant: tenant}, func(ctx context.Context, _ *client.Permit) error {
				jobs := []*admitv1.EntrySpec{{Tenant: tenant, Key: strconv.Itoa(i)}}
				_, err := c.Schedule(ctx, &admitv1.ScheduleRequest{Pool: "email", Entries: jobs})
				return err
			}))
			fmt.Printf("scheduled /%s/%d\n", tenant, i)
			time.Sleep(200 * time.Millisecond)
		}
	})
	send := func(_ context.Context, job *client.Claim) error {
		path := "/" + job.Tenant + "/" + job.Key
		resp, err := http.Head("http://" + provider + path)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return errors.New(resp.Status)
		}
		fmt.Println("sent", path)
		return nil
	}
	worker := client.Worker{Client: c, Pool: "email", Concurrency: 2, Handler: send}
	check(worker.Run(running))
	producer.Wait()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
