// Checks histories of single keys with Porcupine (https://pkg.go.dev/github.com/anishathalye/porcupine).
//
// Each line of the input is a JSON array of operations. Each line of the output is the result for one of them:
// Ok, Illegal, or Unknown after the timeout. tests/modes/cluster/porcupine.py writes the input.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

// A request with its answer. A value is the name of a write, or "" if there is no object.
type operation struct {
	Write    bool
	Value    string
	Expected *string // the precondition of a write, if it has one
	Refused  bool
	Start    int64
	End      *int64 // missing for a write without an answer
}

// One key of a store that executes one request after the other.
var key = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(operation)
		if !op.Write {
			return op.Value == state, state
		}
		if op.Expected == nil || *op.Expected == state {
			return !op.Refused, op.Value
		}
		return op.Refused || op.End == nil, state
	},
}

func check(operations []operation, timeout time.Duration) porcupine.CheckResult {
	history := make([]porcupine.Operation, len(operations))
	for i, op := range operations {
		// A write without an answer can take effect after all other operations, which is the same as never.
		history[i] = porcupine.Operation{Input: op, Call: op.Start, Return: math.MaxInt64}
		if op.End != nil {
			history[i].Return = *op.End
		}
	}
	return porcupine.CheckOperationsTimeout(key, history, timeout)
}

func main() {
	timeout := flag.Duration("timeout", time.Minute, "for each history")
	flag.Parse()
	input := json.NewDecoder(os.Stdin)
	input.DisallowUnknownFields()
	for {
		var operations []operation
		if err := input.Decode(&operations); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		fmt.Println(check(operations, *timeout))
	}
}
