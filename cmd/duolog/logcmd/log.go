// Package logcmd implements duolog log, which dumps, verifies and repairs the logs of a stopped node.
package logcmd

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/offline"
)

// logs holds the state shared by the log subcommands, which work on the data directory of a stopped node.
type logs struct {
	fs      vfs.FS
	dataDir string
	output  string

	missingIndexes int // counted by verify
}

// New returns the command duolog log.
func New() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "log",
		Short: "Inspect and repair the logs of a stopped node",
	}
	l := &logs{fs: vfs.Disk{}}
	cmd.PersistentFlags().StringVar(&l.dataDir, "data-dir", "data",
		"data directory of the node, or another of its log directories")
	cmd.PersistentFlags().StringVarP(&l.output, "output", "o", "text", "text, or json with one object per line")
	for _, sub := range []*cobra.Command{l.dump(), l.verify(), l.repair()} {
		sub.PreRun = l.noteOtherDirs
		cmd.AddCommand(sub)
	}
	return cmd
}

// noteOtherDirs names the log directories that the command does not cover. It does not follow the manifest's paths,
// because the directory may be a copy.
func (l *logs) noteOtherDirs(cmd *cobra.Command, _ []string) {
	if m, _ := logdirs.ReadManifest(l.fs, l.dataDir); m != nil && len(m.Dirs) > 1 {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: the node has the log directories %s; run this command for each\n",
			text.Escape(strings.Join(m.Dirs, ", ")))
	}
}

// metadataLog is the name of the metadata log. Shard logs are named by their directory, such as shards/0.
const metadataLog = kraft.MetadataDir

// names lists the logs of the data directory.
func (l *logs) names() ([]string, error) {
	_, err := l.fs.Size(path.Join(l.dataDir, kraft.IdentityFile))
	if errors.Is(err, vfs.ErrNotExist) {
		_, err = l.fs.Size(path.Join(l.dataDir, kraft.BackupFile))
	}
	names := []string{metadataLog}
	if err != nil {
		if _, none := l.fs.Size(path.Join(l.dataDir, logdirs.ManifestFile)); none != nil {
			return nil, fmt.Errorf("%s is not a duolog data directory: %w", l.dataDir, err)
		}
		names = nil // another log directory has the metadata
	}
	shards, err := l.fs.List(path.Join(l.dataDir, kraft.ShardsDir))
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return nil, err
	}
	for _, shard := range shards {
		names = append(names, path.Join(kraft.ShardsDir, shard))
	}
	return names, nil
}

// locked runs f while holding the data directory lock.
func (l *logs) locked(f func() error) error {
	lock, err := l.fs.Lock(path.Join(l.dataDir, "lock"), "an inspector (duolog log)")
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("the node is running; stop it first: %w", err)
	}
	if err != nil {
		return err
	}
	return errors.Join(f(), lock.Close())
}

func (l *logs) dump() *cobra.Command {
	d := &dumper{logs: l}
	cmd := &cobra.Command{
		Use:   "dump [LOG]",
		Short: "Print every entry of a log with all its fields",
		Long: `Print every entry of a log, including superseded ones, with all its fields and its decoded commands.

LOG is "metadata" or a shard directory such as "shards/0". By default all logs are printed.`,
		Example: `  duolog log dump --data-dir data shards/0 --from 1000 --to 1009
  duolog log dump shards/0 --records
  duolog log dump metadata --checkpoint`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			names, err := l.names()
			if err != nil {
				return err
			}
			if len(args) == 1 {
				if !slices.Contains(names, args[0]) {
					return fmt.Errorf("log %q not found; available logs: %s", args[0], strings.Join(names, ", "))
				}
				names = args
			}
			d.out = newPrinter(cmd.OutOrStdout(), l.output)
			return l.locked(func() error {
				for _, name := range names {
					if err := d.log(name); err != nil {
						return fmt.Errorf("%s: %w", name, err)
					}
				}
				return nil
			})
		},
	}
	cmd.Flags().Uint64Var(&d.from, "from", 0, "first index to show")
	cmd.Flags().Uint64Var(&d.to, "to", 1<<64-1, "last index to show")
	cmd.Flags().BoolVar(&d.payload, "payload", false, "also show payload bytes in hex")
	cmd.Flags().BoolVar(&d.records, "records", false,
		"also show the decompressed records of batches, with keys, values and headers")
	cmd.Flags().BoolVar(&d.index, "index", false, "show the index files of shards instead of the log")
	cmd.Flags().BoolVar(&d.checkpoint, "checkpoint", false, "show the newest checkpoint's records instead of the log")
	return cmd
}

func (l *logs) verify() *cobra.Command {
	return &cobra.Command{
		Use:   "verify",
		Short: "Verify all logs and report corruption",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			names, err := l.names()
			if err != nil {
				return err
			}
			progress, stop := output.StartActivity(cmd, "verifying")
			defer stop()
			problems := 0
			out := newPrinter(cmd.OutOrStdout(), l.output)
			err = l.locked(func() error {
				for i, name := range names {
					progress.Set("verifying log %d of %d: %s", i+1, len(names), name)
					n, err := l.verifyOne(out, name)
					if err != nil {
						return fmt.Errorf("%s: %w", name, err)
					}
					problems += n
				}
				return nil
			})
			if err == nil && problems > 0 {
				err = fmt.Errorf("%s found", text.Count(problems, "problem"))
			}
			if err == nil && l.output != "json" {
				note := ""
				if l.missingIndexes > 0 {
					note = fmt.Sprintf("; missing=%d counts index files that the next start builds from the log, "+
						"which is normal", l.missingIndexes)
				}
				_, err = fmt.Fprintln(cmd.OutOrStdout(), "no problems found"+note)
			}
			return err
		},
	}
}

// verifyOne checks one log and returns the number of problems.
func (l *logs) verifyOne(out *printer, name string) (int, error) {
	r, err := logoffline.Verify(l.fs, path.Join(l.dataDir, name))
	if err != nil {
		return 0, err
	}
	bytes, packs := int64(0), 0
	for _, s := range r.Segments {
		bytes += s.Bytes
		if s.Packed {
			packs++
		}
	}
	out.line(name,
		field{"log", r.Identity.UID.String()}, field{"replica", r.Identity.Replica},
		field{"generation", r.Identity.Generation},
		field{"first", r.First}, field{"last", r.Last}, field{"term", r.Term}, field{"vote", r.Vote},
		field{"commit", r.Commit},
		field{"segments", len(r.Segments) - packs}, field{"packs", packs}, field{"bytes", bytes},
		field{"checkpoints", r.Checkpoints}, field{"clean", r.Clean},
		field{"problems", len(r.Problems)})
	if r.TornBytes > 0 {
		out.line("  torn tail, which the next start cuts", field{"file", r.TornFile}, field{"offset", r.TornOffset},
			field{"bytes", r.TornBytes})
	}
	for _, problem := range r.Problems {
		out.line("  problem", field{"error", problem.Error()})
	}
	if name == metadataLog {
		return len(r.Problems), out.err
	}
	problems, err := l.verifyCompacted(out, name, r.Files)
	problems += len(r.Problems)
	if _, none := l.fs.Size(path.Join(l.dataDir, kraft.BackupFile)); none == nil || err != nil {
		return problems, errors.Join(err, out.err) // a backup contains no index files
	}
	more, err := l.verifyIndex(out, name)
	return problems + more, errors.Join(err, out.err)
}

// verifyCompacted checks the files of a shard's compacted queues, if it has any.
func (l *logs) verifyCompacted(out *printer, name string, files int) (int, error) {
	if files == 0 {
		return 0, nil
	}
	r, err := offline.VerifyCompacted(l.fs, path.Join(l.dataDir, name))
	if err != nil {
		return 0, fmt.Errorf("compacted queues: %w", err)
	}
	out.line(name+" compacted", field{"files", r.Files}, field{"queues", r.Queues}, field{"batches", r.Batches},
		field{"records", r.Records},
		field{"bytes", r.Bytes}, field{"problems", len(r.Problems)})
	for _, problem := range r.Problems {
		out.line("  problem", field{"error", problem.Error()})
	}
	return len(r.Problems), nil
}

// verifyIndex compares a shard's index files with its log. Index files are derived data: a corrupt one is rebuilt at
// the next start.
func (l *logs) verifyIndex(out *printer, name string) (int, error) {
	r, err := offline.VerifyIndex(l.fs, path.Join(l.dataDir, name))
	if err != nil {
		return 0, fmt.Errorf("index: %w", err)
	}
	l.missingIndexes += r.Missing
	out.line(name+" index", field{"sidecars", r.Sidecars}, field{"fences", r.Fences}, field{"missing", r.Missing},
		field{"key-files", r.KeyFiles}, field{"keys", r.Keys},
		field{"entries", r.Entries}, field{"unindexed", r.Unindexed}, field{"problems", len(r.Problems)})
	for _, problem := range r.Problems {
		out.line("  problem", field{"error", problem.Error()})
	}
	return len(r.Problems), nil
}
