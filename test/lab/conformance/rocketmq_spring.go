package conformance

// rocketSpring runs one Spring Boot application with listeners for all messages, for a tag and for an SQL92 expression,
// and one that replies to the application's own requests.
func rocketSpring(s *stage) {
	orders := s.rocketName("orders")
	questions := s.rocketName("questions")
	s.newRocketTopics(orders, questions) // a listener takes 30 s to discover a topic created after it starts
	r := s.must("", "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-Duser.home="+s.dir,
		"-Dcom.rocketmq.remoting.client.connect.timeout=60000",
		"-cp", s.runner.programs.rocketSpring+":"+s.runner.installed.RocketMQSpring+
			"/*", "Shop", "--logging.level.root=WARN", "--spring.main.banner-mode=off",
		"--rocketmq.name-server="+s.runner.nameServer, "--rocketmq.producer.group="+s.rocketName("producers"),
		"--orders="+orders, "--questions="+questions)
	s.expect(s.found(r), "all", `["o0","o1","o2","o3","o4","o5"]`, "by tag, in order", `["o1","o3","o5"]`, "by SQL",
		`["o2","o4"]`,
		"reply", `"tea costs 3"`, "reply by callback", `"rice costs 3"`)
}
