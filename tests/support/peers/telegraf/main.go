// Runs Telegraf's RabbitMQ input once, and prints its metrics and errors as JSON.
// Neither Debian nor conda-forge has Telegraf, and the whole program takes many minutes to build.
package main

import (
	"encoding/json"
	"log"
	"os"
	"sync"
	"time"

	"github.com/influxdata/telegraf"
	"github.com/influxdata/telegraf/config"
	"github.com/influxdata/telegraf/logger"
	"github.com/influxdata/telegraf/plugins/inputs"
	"github.com/influxdata/telegraf/plugins/inputs/rabbitmq"
)

// report has the two methods of an accumulator that this input calls.
type report struct {
	telegraf.Accumulator `json:"-"`
	Metrics              []map[string]any `json:"metrics"`
	Errors               []string         `json:"errors"`
	lock                 sync.Mutex
}

func (r *report) AddFields(name string, fields map[string]any, tags map[string]string, _ ...time.Time) {
	r.lock.Lock()
	defer r.lock.Unlock()
	r.Metrics = append(r.Metrics, map[string]any{"name": name, "fields": fields, "tags": tags})
}

func (r *report) AddError(err error) {
	r.lock.Lock()
	defer r.lock.Unlock()
	r.Errors = append(r.Errors, err.Error())
}

// The arguments are the URL, the user and the password.
func main() {
	input := inputs.Inputs["rabbitmq"]().(*rabbitmq.RabbitMQ)
	input.URL = os.Args[1]
	input.Username = config.NewSecret([]byte(os.Args[2]))
	input.Password = config.NewSecret([]byte(os.Args[3]))
	input.ResponseHeaderTimeout = config.Duration(time.Minute)
	input.ClientTimeout = config.Duration(time.Minute)
	input.Log = logger.New("inputs", "rabbitmq", "")
	if err := input.Init(); err != nil {
		log.Fatal(err)
	}
	result := report{Errors: []string{}}
	if err := input.Gather(&result); err != nil {
		log.Fatal(err)
	}
	if err := json.NewEncoder(os.Stdout).Encode(&result); err != nil {
		log.Fatal(err)
	}
}
