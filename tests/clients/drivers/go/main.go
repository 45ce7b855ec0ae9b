// franz-go and sarama behind the commands of `LineDriver` in programs.py.
// Arguments: `franz-go`, `franz-go-consumer-protocol` or `sarama`, and the bootstrap servers.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
)

// The methods of a driver panic when the client gives up.
type driver interface {
	produce(topic, mode string, values []string) (acknowledged []string)
	transact(topic string, commits bool, values []string)
	// Returns when it has left the group, after the end of the context.
	consume(ctx context.Context, member member)
	administer(topic, group string)
}

type member struct{ topic, name, group, isolation string }

func (m member) reportValue(value []byte) {
	fmt.Println("value", m.name, string(value))
}

func (m member) reportPartitions(partitions []int32) {
	fmt.Println("partitions", m.name, strings.Trim(fmt.Sprint(partitions), "[]"))
}

// By member: ends it, and waits for that.
var closers = map[string]func(){}

func main() {
	bootstrap := strings.Split(os.Args[2], ",")
	client := map[string]driver{
		"franz-go":                   newFranz(bootstrap, false),
		"franz-go-consumer-protocol": newFranz(bootstrap, true),
		"sarama":                     newSarama(bootstrap),
	}[os.Args[1]]
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(execute(client, strings.Fields(lines.Text())))
	}
}

func execute(client driver, words []string) (answer string) {
	defer func() {
		if err := recover(); err != nil {
			answer = "error " + strings.ReplaceAll(fmt.Sprint(err), "\n", " ")
		}
	}()
	topic := words[1]
	switch words[0] {
	case "produce":
		return "ok " + strings.Join(client.produce(topic, words[2], words[3:]), " ")
	case "transact":
		client.transact(topic, words[2] == "commit", words[3:])
	case "subscribe":
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan struct{})
		closers[words[2]] = func() { cancel(); <-done }
		go func() {
			defer close(done)
			client.consume(ctx, member{topic, words[2], words[3], words[4]})
		}()
	case "close":
		closers[words[2]]()
	case "admin":
		client.administer(topic, words[2])
	}
	return "ok"
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func require(isFound bool, what string) {
	if !isFound {
		panic(what + " is missing")
	}
}
