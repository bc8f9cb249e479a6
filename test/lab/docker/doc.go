// Package docker tests the contents of docker/ end to end. It starts a private Docker engine with its data and socket
// in a temporary directory, builds the image and starts the compose file. Unmodified Kafka and RocketMQ clients then
// produce and consume, from the host and from a second container in the compose network. It kills the node and verifies
// that no data is lost, and runs the commands in the header of the secured compose file. Finally it starts the cluster
// compose file, kills one container and runs clients against the other two, and starts each file in docker/kafka until
// all its containers are healthy.
//
// It needs root, iptables and Debian's docker.io and docker-compose, and installs missing packages with apt-get. The
// ports that the compose files publish must be free. With -optional, it prints one line and succeeds if no engine can
// run a container; any error after the first container has run is a failure. It stops everything that it started before
// returning.
package docker
