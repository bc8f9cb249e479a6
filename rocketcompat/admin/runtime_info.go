package admin

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/traffic"
)

// The broker version reported to tools. Some compare the text and others the number (class MQVersion).
const (
	brokerVersion       = "V5_5_0"
	brokerVersionNumber = 513
)

// RuntimeInfo serves GET_BROKER_RUNTIME_INFO: a broker's runtime statistics, with the keys and formats that tools parse
// (classes AdminBrokerProcessor and StoreStatsService). Some tools require every key. duolog has no request thread
// pools, page cache lock or buffers in front of the log, so those values are 0.
func RuntimeInfo(ctx context.Context, r *handler.Request) *remoting.Command {
	f := r.Node
	s, store, err := r.Led("")
	if err != nil {
		return r.Fail(err)
	}
	now, today, yesterday := f.Traffic.Totals(s.ID)
	first, firstErr := store.Search().FirstTime()
	late, err := overdue(ctx, store)
	if err := cmp.Or(firstErr, err); err != nil {
		return r.Fail(err)
	}
	last, _ := store.Applied()
	written := f.Traffic.Written(s.ID)
	disk := f.Disk()
	table := map[string]string{
		"brokerName": s.Name, "brokerVersionDesc": brokerVersion, "brokerVersion": itoa(brokerVersionNumber),
		"brokerActive": "true", "brokerRole": "ASYNC_MASTER",
		"bootTimestamp": itoa(f.Started.UnixMilli()), "runtime": runningFor(f.Now().Sub(f.Started)),
		"startAcceptSendRequestTimeStamp": "0",
		"msgPutTotalTodayNow":             itoa(now[0]), "msgPutTotalTodayMorning": itoa(today[0]),
		"msgPutTotalYesterdayMorning": itoa(yesterday[0]),
		"msgGetTotalTodayNow":         itoa(now[1]), "msgGetTotalTodayMorning": itoa(today[1]),
		"msgGetTotalYesterdayMorning": itoa(yesterday[1]),
		"putMessageTimesTotal":        itoa(written.Messages), "putMessageSizeTotal": itoa(written.Bytes),
		"putMessageAverageSize":    decimal(float64(written.Bytes) / float64(max(written.Messages, 1))),
		"earliestMessageTimeStamp": itoa(first), "commitLogMinOffset": itoa(firstPosition(store)),
		"commitLogMaxOffset": itoa(int64(last)),
		"commitLogDirCapacity": fmt.Sprintf("Total : %s, Free : %s.", readableBytes(disk.Total),
			readableBytes(disk.Free)),
		"commitLogDiskRatio": decimal(disk.Used()), "consumeQueueDiskRatio": decimal(disk.Used()),
		"pageCacheLockTimeMills": "0", "dispatchBehindBytes": "0", "dispatchMaxBuffer": "0",
		"remainTransientStoreBufferNumbs": "0",
		"remainHowManyDataToFlush":        "0 B", "remainHowManyDataToCommit": "0 B",
		"timerReadBehind": itoa(int64(late / time.Second)), "timerOffsetBehind": "0",
		"timerCongestNum": itoa(store.Timers().Pending()),
		"timerEnqueueTps": decimal(f.Traffic.PerSecond(traffic.Flow{Shard: s.ID, Event: traffic.DelayStored})),
		"timerDequeueTps": decimal(f.Traffic.PerSecond(traffic.Flow{Shard: s.ID, Event: traffic.DelayDelivered})),
	}
	addRates(f, table, s.ID)
	addPutTimes(f, table, s.ID, store.Stats().AppendTimes().Longest)
	for _, pool := range []string{"sendThreadPoolQueue", "pullThreadPoolQueue", "litePullThreadPoolQueue",
		"queryThreadPoolQueue", "ackThreadPoolQueue"} {
		for _, value := range []string{"Size", "Capacity", "HeadWaitTimeMills"} {
			table[pool+value] = "0"
		}
	}
	table["EndTransactionQueueSize"], table["EndTransactionThreadPoolQueueCapacity"] = "0", "0"
	return r.WithBody(remoting.EncodeBody(remoting.KVTable{Table: table}), nil)
}

// addRates adds the rates of produced messages, consumed messages, and pull hits and misses, over the last ten seconds,
// minute and ten minutes.
func addRates(f *handler.Node, table map[string]string, id image.ShardID) {
	rates := func(flows ...traffic.Flow) string {
		var b strings.Builder
		for i, over := range []time.Duration{traffic.SampleInterval, time.Minute, 10 * time.Minute} {
			sum := 0.
			for _, k := range flows {
				sum += f.Traffic.Recent(k, over)
			}
			fmt.Fprintf(&b, "%s%.2f", " "[:min(i, 1)], sum)
		}
		return b.String()
	}
	found, missed := traffic.Flow{Shard: id, Event: traffic.PullFound},
		traffic.Flow{Shard: id, Event: traffic.PullMissed}
	table["putTps"] = rates(traffic.Flow{Shard: id})
	table["getTransferredTps"] = rates(traffic.Flow{Shard: id, Group: traffic.EveryGroup})
	table["getTransferedTps"] = table["getTransferredTps"] // as 4.x spells it
	table["getFoundTps"] = rates(found)
	table["getMissTps"] = rates(missed)
	table["getTotalTps"] = rates(found, missed)
}

// putTimes are the append latency buckets that tools display, with their upper bounds.
var putTimes = [...]struct {
	name  string
	below time.Duration
}{
	{"<=0ms", time.Millisecond}, {"0~10ms", 10 * time.Millisecond}, {"10~50ms", 50 * time.Millisecond},
	{"50~100ms", 100 * time.Millisecond},
	{"100~200ms", 200 * time.Millisecond}, {"200~500ms", 500 * time.Millisecond}, {"500ms~1s", time.Second},
	{"1~2s", 2 * time.Second},
	{"2~3s", 3 * time.Second}, {"3~4s", 4 * time.Second}, {"4~5s", 5 * time.Second}, {"5~10s", 10 * time.Second},
	{"10s~", 1<<63 - 1},
}

// addPutTimes adds the append latency distribution of the last minute and the maximum since startup.
func addPutTimes(f *handler.Node, table map[string]string, id image.ShardID, longest time.Duration) {
	var counts [len(rocketcore.AppendBounds) + 1]int64
	for i := range counts {
		counts[i] = f.Traffic.LastMinute(traffic.Flow{Shard: id, Event: traffic.Appended + traffic.Event(i)})
	}
	var b strings.Builder
	at := 0
	for _, class := range putTimes {
		sum := int64(0)
		for ; at < len(counts) &&
			(at == len(rocketcore.AppendBounds) || rocketcore.AppendBounds[at] <= class.below); at++ {
			sum += counts[at]
		}
		fmt.Fprintf(&b, "[%s]:%d ", class.name, sum)
	}
	table["putMessageDistributeTime"] = b.String()
	table["putLatency99"] = decimal(percentile(counts[:], .99))
	table["putLatency999"] = decimal(percentile(counts[:], .999))
	table["putMessageEntireTimeMax"] = itoa(longest.Milliseconds())
	table["getMessageEntireTimeMax"] = itoa(time.Duration(f.Traffic.PullsOf(id).Longest.Load()).Milliseconds())
}

// percentile returns an append latency percentile in ms, interpolating linearly within a bucket.
func percentile(counts []int64, share float64) float64 {
	all := int64(0)
	for _, n := range counts {
		all += n
	}
	if all == 0 {
		return 0
	}
	left, from := float64(all)*share, 0.
	for i, bound := range rocketcore.AppendBounds {
		to := float64(bound) / float64(time.Millisecond)
		n := float64(counts[i])
		if n > 0 && left <= n {
			return from + (to-from)*left/n
		}
		left, from = left-n, to
	}
	return from
}

// overdue returns how late the oldest due but undelivered delayed message is.
func overdue(ctx context.Context, store *rocketcore.Store) (time.Duration, error) {
	now := store.Now()
	if now <= 0 { // the log is empty
		return 0, nil
	}
	late, err := store.Timers().List(ctx, rocketcore.DelayedOptions{Until: now, Limit: 1})
	if err != nil || len(late) == 0 {
		return 0, err
	}
	return time.Duration(now-late[0].Due) * time.Millisecond, nil
}

// firstPosition returns the position of the first retained entry.
func firstPosition(store *rocketcore.Store) int64 {
	segments := store.Log().Segments()
	if len(segments) == 0 {
		return 0
	}
	return int64(message.NewPosition(uint64(segments[0].First), 0))
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }

func decimal(n float64) string { return strconv.FormatFloat(n, 'f', 4, 64) }

// runningFor formats a duration as Apache RocketMQ does.
func runningFor(d time.Duration) string {
	return fmt.Sprintf("[ %d days, %d hours, %d minutes, %d seconds ]", d/(24*time.Hour), d/time.Hour%24,
		d/time.Minute%60, d/time.Second%60)
}

// readableBytes formats a byte count as Apache RocketMQ does (MixAll.humanReadableByteCount). Tools parse this format.
func readableBytes(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	size, unit := float64(n)/1024, 0
	for ; size >= 1024; unit++ {
		size /= 1024
	}
	return fmt.Sprintf("%.1f %ciB", size, "KMGTPE"[unit])
}
