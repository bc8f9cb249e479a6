package logcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/offline"
)

// corruptDir is the subdirectory of the data directory in which a repair keeps the replaced files. Nodes never read it.
const corruptDir = "corrupt"

// repair removes corrupt data from the logs of a stopped node.
type repair struct {
	*logs
	dryRun  bool
	options logoffline.SalvageOptions
}

// RepairReport is the command's output. It is also stored next to the original files.
type RepairReport struct {
	DryRun    bool          `json:"dryRun"`
	Originals string        `json:"originals,omitempty"` // directory with the original files
	Logs      []RepairedLog `json:"logs"`                // corrupt logs only
	Lost      []LostRecords `json:"lost"`
}

type RepairedLog struct {
	Log       string   `json:"log"`
	Rewritten []string `json:"rewritten,omitempty"`
	Removed   []string `json:"removed,omitempty"`
	Notes     []string `json:"notes,omitempty"`
	Error     string   `json:"error,omitempty"` // why the log cannot be repaired; it is left unchanged

	staged *vfs.Staged
}

// LostRecords is an inclusive range of lost offsets. Both ends are -1 for messages that had no offsets yet.
type LostRecords struct {
	Topic     string `json:"topic"` // the topic id if the name is unknown
	Partition int32  `json:"partition"`
	First     int64  `json:"first"`
	Last      int64  `json:"last"`
	Records   int64  `json:"records"`
	Compacted bool   `json:"compacted,omitempty"` // Records is an upper bound
	Truncated bool   `json:"truncated,omitempty"` // Records is a lower bound
}

func (l *logs) repair() *cobra.Command {
	r := &repair{logs: l}
	cmd := &cobra.Command{
		Use:   "repair",
		Short: "Remove corrupt batches from a stopped single node, and list the lost offsets",
		Long: `Remove corrupt batches from a stopped single node, and list the lost offsets.

All other records keep their offsets, and consumers read past the gaps. Corrupt index files are removed and rebuilt at
the next start; a corrupt checkpoint falls back to an older one. The original files and the report are kept in the
directory "corrupt" of the data directory. A repair that was interrupted can be run again.

A replica that has peers does not need this command: start the node, and it repairs itself from them without loss.
Exit status 1 means that a log cannot be repaired. That log is left unchanged; restore a backup.`,
		Example: "  duolog log repair --data-dir data --dry-run\n  duolog log repair --data-dir data -o json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			names, err := l.names()
			if err != nil {
				return err
			}
			if _, err := l.fs.Size(path.Join(l.dataDir, kraft.BackupFile)); err == nil {
				return fmt.Errorf("%s is a backup, which shares files with other backups and is never changed",
					l.dataDir)
			}
			if err := r.checkLevel(); err != nil {
				return err
			}
			_, stop := output.StartActivity(cmd, "checking and repairing "+text.Count(len(names), "log"))
			defer stop()
			return l.locked(func() error { return r.run(cmd.OutOrStdout(), names) })
		},
	}
	cmd.Flags().BoolVar(&r.dryRun, "dry-run", false, "list the records that would be lost without changing anything")
	cmd.Flags().BoolVar(&r.options.Diverge, "force", false,
		"repair a replica that has peers, if none of them has an intact copy")
	cmd.Flags().BoolVar(&r.options.Truncate, "truncate", false,
		"truncate a shard's log at a corrupt entry whose effect is unknown, losing all later entries")
	return cmd
}

// checkLevel rejects the data of a newer release, whose stored forms this release could mistake for corruption. Only
// one of a node's log directories has the identity file.
func (r *repair) checkLevel() error {
	dirs := []string{r.dataDir}
	if m, _ := logdirs.ReadManifest(r.fs, r.dataDir); m != nil {
		dirs = append(dirs, m.Dirs...)
	}
	for _, dir := range dirs {
		if err := kraft.CheckDirectoryLevel(r.fs, dir); err != nil {
			return err
		}
	}
	return nil
}

func (r *repair) run(out io.Writer, names []string) (err error) {
	scratch, staging := r.fs, path.Join(r.dataDir, corruptDir, "staging")
	if r.dryRun {
		scratch = vfs.NewMemory()
	}
	defer func() { err = errors.Join(err, scratch.RemoveAll(staging)) }()
	report := &RepairReport{DryRun: r.dryRun, Logs: []RepairedLog{}, Lost: []LostRecords{}}
	var topics *image.Image
	failed := 0
	for _, name := range names { // the metadata is first
		staged := vfs.NewStaged(r.fs, scratch, path.Join(staging, name))
		plan, err := r.plan(staged, name)
		if errors.Is(err, vfs.ErrNoSpace) {
			return fmt.Errorf("%s: %w: a repair needs free space for a copy of each corrupt file", name, err)
		}
		if err != nil {
			failed++
			report.Logs = append(report.Logs, RepairedLog{Log: name, Error: repairAdvice(err)})
			continue
		}
		if name == metadataLog {
			topics, _ = kraft.ReadImage(staged, path.Join(r.dataDir, name)) // without it, topics are listed by id
		}
		report.add(r.dataDir, name, staged, &plan, topics)
	}
	if !r.dryRun && len(report.Logs) > failed {
		if err := r.apply(report); err != nil {
			return fmt.Errorf("%w; run the repair again", err)
		}
	}
	if err := r.print(out, report); err != nil || failed == 0 {
		return err
	}
	return fmt.Errorf("%s cannot be repaired", text.Count(failed, "log"))
}

func (r *repair) plan(staged *vfs.Staged, name string) (plan offline.SalvageReport, err error) {
	dir := path.Join(r.dataDir, name)
	if name != metadataLog {
		return offline.Salvage(staged, dir, r.options)
	}
	plan.Notes, err = logoffline.Salvage(logoffline.SalvageConfig{FS: staged, Dir: dir, SalvageOptions: r.options})
	return plan, err
}

func repairAdvice(err error) string {
	reason := strings.ReplaceAll(err.Error(), "\n", "; ")
	if errors.Is(err, logoffline.ErrReplicated) {
		return reason +
			". Start the node: it repairs itself from a peer. Use --force only if no peer has an intact copy"
	}
	if errors.Is(err, logoffline.ErrUnknownEffect) {
		return reason +
			". Restore a backup (duolog restore), or discard the log from the corrupt entry onward with --truncate"
	}
	return reason + ". Restore a backup (duolog restore)"
}

func (p *RepairReport) add(dataDir, name string, staged *vfs.Staged, plan *offline.SalvageReport,
	topics *image.Image) {
	if len(staged.Changes()) == 0 {
		return
	}
	l := RepairedLog{Log: name, Notes: plan.Notes, staged: staged}
	for _, c := range staged.Changes() {
		if c.Removed {
			l.Removed = append(l.Removed, below(dataDir, c.Name))
		} else {
			l.Rewritten = append(l.Rewritten, below(dataDir, c.Name))
		}
	}
	p.Logs = append(p.Logs, l)
	for _, loss := range plan.Lost {
		id := image.UUID(loss.Queue.Topic)
		lost := LostRecords{
			Topic: image.FormatUUID(id), Partition: loss.Queue.Number, First: int64(loss.From),
			Last: max(int64(loss.To)-1, -1), Records: loss.Records, Compacted: loss.Compacted,
			Truncated: loss.Truncated,
		}
		if topics != nil {
			if t, ok := topics.TopicByID(id); ok {
				lost.Topic = t.Name
			}
		}
		p.Lost = append(p.Lost, lost)
	}
}

// below returns the path of file relative to dir.
func below(dir, file string) string { return strings.TrimPrefix(file, path.Clean(dir)+"/") }

// apply makes the originals and the report durable before it changes anything, because a second run after a crash
// cannot find the batches that the first run removed.
func (r *repair) apply(report *RepairReport) error {
	report.Originals = path.Join(r.dataDir, corruptDir, time.Now().UTC().Format(backups.TimeLayout))
	for _, l := range report.Logs {
		for _, name := range append(l.Rewritten, l.Removed...) {
			if err := r.keep(path.Join(r.dataDir, name), path.Join(report.Originals, name)); err != nil {
				return err
			}
		}
	}
	data, err := json.MarshalIndent(report, "", " ")
	if err == nil {
		err = vfs.WriteFile(r.fs, path.Join(report.Originals, "report.json"), data)
	}
	if err == nil {
		err = errors.Join(backups.SyncTree(r.fs, report.Originals), r.fs.SyncDir(path.Dir(report.Originals)),
			r.fs.SyncDir(r.dataDir))
	}
	for _, l := range report.Logs {
		if err == nil && l.staged != nil {
			err = l.staged.Commit()
		}
	}
	return err
}

// keep hard-links a file, or copies it if the file system has no hard links.
func (r *repair) keep(file, as string) error {
	if err := r.fs.MkdirAll(path.Dir(as)); err != nil {
		return err
	}
	if disk, ok := r.fs.(vfs.Disk); ok && disk.Link(file, as) == nil {
		return nil
	}
	data, err := vfs.ReadLenient(r.fs, file)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil // the repair creates it
	}
	if err != nil {
		return err
	}
	return vfs.WriteFile(r.fs, as, data)
}

func (r *repair) print(out io.Writer, report *RepairReport) error {
	if r.output == "json" {
		return output.WriteJSON(out, report, "")
	}
	if len(report.Logs) == 0 {
		_, err := fmt.Fprintln(out, "nothing to repair")
		return err
	}
	rewrite := "rewrote"
	remove := "removed"
	lose := "are lost"
	if r.dryRun {
		rewrite = "would rewrite"
		remove = "would remove"
		lose = "would be lost"
	}
	repaired := false
	for _, l := range report.Logs {
		repaired = repaired || l.Error == ""
		if l.Error != "" {
			fmt.Fprintf(out, "%s cannot be repaired and is unchanged: %s\n", l.Log, text.Escape(l.Error))
		}
		for _, note := range l.Notes {
			fmt.Fprintf(out, "%s: %s\n", l.Log, note)
		}
		for _, name := range l.Rewritten {
			fmt.Fprintln(out, rewrite, text.Escape(name))
		}
		for _, name := range l.Removed {
			fmt.Fprintln(out, remove, text.Escape(name))
		}
	}
	if !repaired {
		return nil
	}
	if len(report.Lost) == 0 {
		fmt.Fprintln(out, "no records", lose)
	} else {
		fmt.Fprintf(out, "records that %s:\n", lose)
		if err := printLost(out, report.Lost); err != nil {
			return err
		}
	}
	if report.Originals == "" {
		return nil
	}
	_, err := fmt.Fprintf(out, "the original files and this report are in %s\n", text.Escape(report.Originals))
	return err
}

func printLost(out io.Writer, lost []LostRecords) error {
	t := output.NewTable(out, "TOPIC", "PARTITION", "OFFSETS", "RECORDS")
	for _, l := range lost {
		offsets, records := fmt.Sprintf("%d-%d", l.First, l.Last), fmt.Sprint(l.Records)
		if l.First < 0 {
			offsets = "none yet (delayed or transactional)"
		}
		if l.Compacted {
			records = "at most " + records
		}
		if l.Truncated {
			offsets, records = fmt.Sprintf("%d to the end", l.First), "at least "+records
		}
		t.Row(l.Topic, l.Partition, offsets, records)
	}
	return t.Flush()
}
