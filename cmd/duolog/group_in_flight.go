package main

import (
	"fmt"
	"io"
	"time"

	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/protocol/remoting"
)

func writeInFlight(w io.Writer, queues []remoting.LeasedQueue, now time.Time) error {
	if len(queues) == 0 {
		return nil
	}
	table := output.NewTable(w, "TOPIC", "PARTITION", "IN FLIGHT", "WAITING", "FIRST OFFSET", "DELIVERIES", "AGE")
	for _, q := range queues {
		table.Row(q.Topic, q.Partition, q.InFlight, q.Waiting, q.First, q.DeliveryCount,
			now.Sub(time.UnixMilli(q.Since)).Round(time.Second))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if err := writeHolders(w, queues, now); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w, "IN FLIGHT: messages delivered but not acknowledged. WAITING: those of them available "+
		"for redelivery. FIRST OFFSET: the first in-flight message. DELIVERIES: its delivery count. AGE: time since "+
		"its last delivery")
	return err
}

// writeHolders prints the members that hold in-flight messages. Holders of messages delivered by a previous leader are
// unknown.
func writeHolders(w io.Writer, queues []remoting.LeasedQueue, now time.Time) error {
	table, rows := output.NewTable(w, "HELD BY", "TOPIC", "PARTITION", "IN FLIGHT", "FIRST OFFSET", "MAX DELIVERIES",
		"MAX AGE"), 0
	for _, q := range queues {
		for _, h := range q.Holders {
			table.Row(output.OrDash(h.Member), q.Topic, q.Partition, h.InFlight, h.First, h.DeliveryCount,
				now.Sub(time.UnixMilli(h.Since)).Round(time.Second))
			rows++
		}
	}
	if rows == 0 {
		return nil
	}
	return table.Flush()
}
