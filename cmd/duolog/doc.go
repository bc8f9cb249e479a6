// Command duolog is the broker and its tools in one binary; docs/commands.md lists the commands.
//
// This package defines commands: their flags, and how their results are printed. The operations are in package admin,
// and a node is a broker.Broker, whose settings package broker/config defines. The packages below this one are:
//
//	cli        the flags and steps that all client commands share
//	profile    connection options from profiles, the environment, properties files and flags
//	dial       connections to a cluster through any of its listeners
//	settings   a node's settings from a file, the environment and flags, as a config.Options
//	resources  the memory limit, GC pacing and idle CPUs of the process
//	input      files and streams that the user gives
//	output     tables, JSON and progress lines
//	units      durations and sizes with units
//	summary    descriptions that commands share with the doctor
//	suggest    aliases and hints for the commands of other tools
//	doctor     the checks of duolog doctor
//	mqadmin    the commands of RocketMQ's mqadmin
//	plainacl   RocketMQ's plain_acl.yml
//	workload   the load generator of duolog bench
//
// The larger families of commands have their own packages: logcmd, mirrorcmd and schemacmd. No package outside this
// tree uses cobra or viper.
//
// A failure prints one line to standard error and exits with code 1. A usage error exits with code 2.
package main
