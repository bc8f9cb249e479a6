// Package docker runs what docker/ holds for real: it starts a Docker engine of its own, with its data and its socket in a
// temporary directory, builds the image, starts the compose file, and lets Kafka and RocketMQ clients produce and consume
// once from this machine and once from a second container in the compose network, neither of them with any edit. Then it
// kills the node and looks whether everything is still there, and follows the head of the secured file.
// Last it starts the compose file of a cluster, kills one container, and
// lets clients go on with the other two; and the files in docker/kafka, until all of their containers are healthy.
//
// It needs root, iptables and Debian's docker.io and docker-compose, and installs them with apt-get where they lack. The
// ports that the compose files publish must be free. With -optional it succeeds, in one line, where no engine can run any container at
// all; whatever goes wrong after one did is a failure. Everything it started has ended when it returns.
package docker
