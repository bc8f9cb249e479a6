package conformance

import (
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
)

// quickStart returns JVM options that minimize startup time, with more appended.
func quickStart(more ...string) []string {
	return append([]string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-Dfile.encoding=UTF-8"}, more...)
}

// classArchive is a class data sharing archive. The scenarios start the same tools hundreds of times, and an archive
// halves the CPU time of each start.
type classArchive struct {
	once sync.Once
	flag string
}

// option returns the java option that uses the archive. The first call creates it from the classes that java loads
// when it runs with args. The class path of args must consist of jars, and be a prefix of the class path of every
// JVM that uses the archive.
func (a *classArchive) option(s *stage, args ...string) string {
	a.once.Do(func() {
		file := filepath.Join(s.runner.dir, s.name+".jsa")
		// The archive is optional: without it, a JVM loads the classes from their jars.
		a.flag = "-Xshare:auto"
		dump := slices.Concat(quickStart("-XX:ArchiveClassesAtExit="+file), args)
		if exec.CommandContext(s.ctx, "java", dump...).Run() == nil {
			a.flag = "-XX:SharedArchiveFile=" + file
		}
	})
	return a.flag
}

// jvm returns the java arguments that run a class of Kafka or of its driver, with minimal logging.
func (s *stage) jvm(class string) []string {
	const quiet = "-Dlog4j2.level=ERROR"
	archive := s.runner.kafkaClasses.option(s, quiet, "-cp", s.runner.installed.Kafka+"/*", toolPackage+"TopicCommand",
		"--bootstrap-server", s.runner.kafka, "--list")
	return quickStart(archive, quiet, "-cp", s.runner.programs.java, class)
}
