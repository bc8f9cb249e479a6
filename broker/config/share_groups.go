package config

import "time"

// shareSettings returns the settings of Kafka share groups (KIP-932). Groups can override most of them within limits.
func shareSettings() []Setting {
	ms := func(name string, at func(*Options) *time.Duration, doc string) Setting {
		return Setting{Name: name, Unit: "ms", Min: 1, Max: maxSetting, field: millis(at), Doc: doc}
	}
	lock := func(name string, at func(*Options) *time.Duration, doc string) Setting {
		return Setting{Name: name, Unit: "ms", Min: 1000, Max: hourMs, Capped: true, field: millis(at), Doc: doc}
	}
	count := func(name string, limit int64, at func(*Options) *int, doc string) Setting {
		return Setting{Name: name, Min: 1, Max: limit, Capped: true, field: number(at), Doc: doc}
	}
	return []Setting{
		ms("group.share.session.timeout.ms", func(o *Options) *time.Duration { return &o.Kafka.Groups.Share.Session },
			"A member of a share group is removed after this time without a heartbeat. A group's "+
				"share.session.timeout.ms overrides it."),
		ms("group.share.min.session.timeout.ms",
			func(o *Options) *time.Duration { return &o.Kafka.Groups.Share.MinSession },
			"The minimum session timeout that a share group can set."),
		ms("group.share.max.session.timeout.ms",
			func(o *Options) *time.Duration { return &o.Kafka.Groups.Share.MaxSession },
			"The maximum session timeout that a share group can set."),
		ms("group.share.heartbeat.interval.ms",
			func(o *Options) *time.Duration { return &o.Kafka.Groups.Share.Interval },
			"The heartbeat interval of share groups. A group's share.heartbeat.interval.ms overrides it."),
		ms("group.share.min.heartbeat.interval.ms",
			func(o *Options) *time.Duration { return &o.Kafka.Groups.Share.MinInterval },
			"The minimum heartbeat interval that a share group can set."),
		ms("group.share.max.heartbeat.interval.ms",
			func(o *Options) *time.Duration { return &o.Kafka.Groups.Share.MaxInterval },
			"The maximum heartbeat interval that a share group can set."),
		count("group.share.max.size", 1000, func(o *Options) *int { return &o.Kafka.Groups.Share.MaxMembers },
			"The maximum number of members of a share group."),
		lock("group.share.record.lock.duration.ms", func(o *Options) *time.Duration { return &o.Kafka.Share.Lock },
			"How long a share group member holds an acquired record before it becomes available to other members. A "+
				"group's share.record.lock.duration.ms overrides it."),
		lock("group.share.min.record.lock.duration.ms",
			func(o *Options) *time.Duration { return &o.Kafka.Share.MinLock },
			"The minimum record lock duration that a share group can set."),
		lock("group.share.max.record.lock.duration.ms",
			func(o *Options) *time.Duration { return &o.Kafka.Share.MaxLock },
			"The maximum record lock duration that a share group can set."),
		count("group.share.delivery.count.limit", 25, func(o *Options) *int { return &o.Kafka.Share.Deliveries },
			"The maximum number of delivery attempts of a record to a share group. A group's "+
				"share.delivery.count.limit overrides it."),
		count("group.share.min.delivery.count.limit", 25, func(o *Options) *int { return &o.Kafka.Share.MinDeliveries },
			"The minimum delivery count limit that a share group can set."),
		count("group.share.max.delivery.count.limit", 25, func(o *Options) *int { return &o.Kafka.Share.MaxDeliveries },
			"The maximum delivery count limit that a share group can set."),
		count("group.share.partition.max.record.locks", 10_000, func(o *Options) *int { return &o.Kafka.Share.Locks },
			"The maximum number of records per partition that a share group can have in flight or awaiting "+
				"redelivery. At this limit it receives no new records. A group's share.partition.max.record.locks "+
				"overrides it."),
		count("group.share.min.partition.max.record.locks", 10_000,
			func(o *Options) *int { return &o.Kafka.Share.MinLocks },
			"The minimum record lock limit that a share group can set."),
		count("group.share.max.partition.max.record.locks", 10_000,
			func(o *Options) *int { return &o.Kafka.Share.MaxLocks },
			"The maximum record lock limit that a share group can set."),
		count("group.share.max.share.sessions", 1<<20, func(o *Options) *int { return &o.Kafka.Share.Sessions },
			"The maximum number of share sessions (share group members that fetch) on this node."),
	}
}
