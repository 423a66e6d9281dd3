package main

import "balsa/cmd/balsa/internal/bench"

type benchReport = bench.Report
