// Command concurrency-go builds two tenants' reports, a few at a time.
package main

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/admitd/admit/client"
)

func main() {
	c, err := client.DialEnv()
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	report := func(tenant string) {
		work := client.Work{Pool: "reports", Tenant: tenant}
		err := c.Do(context.Background(), work, func(ctx context.Context, _ *client.Permit) error {
			time.Sleep(100 * time.Millisecond) // your query; pass it ctx, and return its error
			return nil
		})
		if err != nil {
			log.Fatal(err)
		}
	}

	var backlog sync.WaitGroup
	for range 100 {
		backlog.Go(func() { report("globex") })
	}
	time.AfterFunc(time.Second, func() {
		report("acme")
		fmt.Println("acme's report is done")
	})
	backlog.Wait()
	fmt.Println("globex's 100 reports are done")
}
