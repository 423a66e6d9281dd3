package cli

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/cmd/internal/flagvalue"
	"balsa/raft/platform"
)

// Every flag can also be set by an environment variable, and the flags of serve by a
// configuration file, too. The command line takes precedence over the environment, the
// environment over the file, and the file over the default.

const envPrefix = "BALSA_"

// seeChangelog ends the message about an unknown setting, which an earlier release may have had.
const seeChangelog = "after an upgrade, check CHANGELOG.md"

// sharedFlags mean the same in every command, so each has a single variable without a
// scope.
var sharedFlags = []string{endpointsFlag, clusterIDFlag, timeoutFlag, outputFlag, certsDirFlag, caFileFlag, certFileFlag, keyFileFlag, tokenFlag, clientTokenFileFlag}

// certsDirFlag names the directory with the certificates of a node or client: see package certs.
const certsDirFlag = "certs-dir"

// envName returns the environment variable of a flag: BALSA_RPC_ADDR for --rpc-addr
// without a scope, BALSA_DEMO_NODES for --nodes with the scope "demo".
func envName(scope, flag string) string {
	if scope != "" && !slices.Contains(sharedFlags, flag) {
		flag = scope + "-" + flag
	}
	return envPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// configFlag is the name of the flag that takes the path of a configuration file.
const configFlag = "config"

// fromEnvironment lets environment variables set the flags of a command, and adds the
// variables to its help. If the command has a --config flag, that file sets flags, too.
// The scope separates the variables of commands whose flags have the same name and
// different meanings. Call it after all flags have been defined.
func fromEnvironment(cmd *cobra.Command, scope string) {
	var flags []*pflag.Flag
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		f.Usage += " [$" + envName(scope, f.Name) + "]"
		f.Annotations = map[string][]string{variableAnnotation: {envName(scope, f.Name)}}
		flags = append(flags, f)
	})
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		defer warnOfUnknownVariables(cmd) // once the format of the log is known
		given := map[*pflag.Flag]bool{}
		cmd.Flags().Visit(func(f *pflag.Flag) { given[f] = true })
		if err := readEnvironment(flags, scope, given); err != nil {
			return usageErrorf(cmd, "%w", err)
		}
		if f := cmd.Flags().Lookup(configFlag); f != nil && f.Value.String() != "" {
			if err := readConfig(cmd, f, given); err != nil {
				return usageErrorf(cmd, "%w", err)
			}
		}
		if f := cmd.Flags().Lookup(tokenFileFlag); f != nil && f.Value.String() == standardStream {
			return usageErrorf(cmd, "--%s %s: name a file: nodes read it again after each change, so it cannot be stdin or stdout", f.Name, f.Value)
		}
		if err := errors.Join(flagvalue.TrimLists(flags), flagvalue.ExpandPaths(flags...)); err != nil {
			return usageErrorf(cmd, "%w", err)
		}
		return nil
	}
}

// variableAnnotation is the annotation of a flag with the name of its environment variable.
const variableAnnotation = "balsa-variable"

// nameVariables adds to an error the variables that have set the flags in its text. The user would
// look for their values in the command or in the configuration file first.
func nameVariables(cmd *cobra.Command, err error) error {
	if err == nil {
		return nil
	}
	mentioned := regexp.MustCompile("--[a-z-]+").FindAllString(err.Error(), -1)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		for _, name := range f.Annotations[variableAnnotation] {
			if !f.Changed && os.Getenv(name) != "" && slices.Contains(mentioned, "--"+f.Name) {
				err = fmt.Errorf("%w; --%s comes from $%s", err, f.Name, name)
			}
		}
	})
	return err
}

func warnOfUnknownVariables(cmd *cobra.Command) {
	if unknown := unknownVariables(cmd.Root()); len(unknown) > 0 {
		message := fmt.Sprintf("no command uses %s; %s (see %s --help for the variables of this command)",
			strings.Join(unknown, ", "), seeChangelog, cmd.CommandPath())
		printMessage(cmd.ErrOrStderr(), logFormatOf(cmd, nil), slog.LevelWarn, message)
	}
}

// unknownVariables returns the variables that look like settings, but that no command uses.
// They are not an error: they may belong to another version of balsa or to another program.
func unknownVariables(root *cobra.Command) (unknown []string) {
	known := map[string]bool{
		lockVariable: true, lockClusterVariable: true, outerLocksVariable: true, parentClusterVariable: true,
	}
	for _, c := range root.Commands() {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			for _, name := range f.Annotations[variableAnnotation] {
				known[name] = true
			}
		})
	}
	kubernetes := os.Getenv("KUBERNETES_SERVICE_HOST") != ""
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		switch {
		case !strings.HasPrefix(name, envPrefix) || value == "" || known[name]:
		case kubernetes && (strings.Contains(name, "_SERVICE_") || strings.Contains(name, "_PORT")):
			// Kubernetes describes a service with the name balsa in such variables.
		default:
			unknown = append(unknown, "$"+name)
		}
	}
	slices.Sort(unknown)
	return unknown
}

// readEnvironment sets the flags that are not in given and have a variable. It treats an
// empty variable as unset, because many tools pass an unset variable on as an empty one.
func readEnvironment(flags []*pflag.Flag, scope string, given map[*pflag.Flag]bool) error {
	for _, f := range flags {
		name := envName(scope, f.Name)
		value := os.Getenv(name)
		if value == "" || given[f] {
			continue
		}
		if err := flagvalue.Set(f, value); err != nil {
			return fmt.Errorf("$%s is %q: %w", name, value, err)
		}
		given[f] = true
	}
	return nil
}

// readConfig reads the file that the flag config names.
func readConfig(cmd *cobra.Command, config *pflag.Flag, given map[*pflag.Flag]bool) error {
	if err := flagvalue.ExpandPaths(config); err != nil {
		return err
	}
	in, err := openInput(cmd, config.Value.String())
	if err != nil {
		return fmt.Errorf("--config: %w", err)
	}
	defer in.close()
	return readFile(cmd.Flags(), config.Value.String(), in, given)
}

// maxConfig limits the length of the file that --config names.
const maxConfig = 1 << 20

// readFile sets the flags that are not in given and have a key in the file.
func readFile(flags *pflag.FlagSet, path string, file io.Reader, given map[*pflag.Flag]bool) error {
	text, err := platform.ReadAtMost(platform.DecodeText(file), maxConfig, path)
	if err != nil {
		return fmt.Errorf("--config: %w", err)
	}
	var keys map[string]any
	if err := toml.Unmarshal(text, &keys); err != nil {
		if syntax, ok := errors.AsType[toml.ParseError](err); ok {
			return fmt.Errorf(`--config %s, line %d: %s; the file must be TOML in UTF-8, with lines such as data-dir = '/var/lib/balsa'`,
				path, syntax.Position.Line, syntax.Message)
		}
		return fmt.Errorf("--config: %w", err)
	}
	for key, value := range keys {
		if f := flags.Lookup(strings.ToLower(key)); f != nil && f.Name == logFormatFlag && !given[f] {
			_ = setFromFile(f, value) // first, so that the error of any other key has that format
		}
	}
	spelling := map[*pflag.Flag]string{}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		f := flags.Lookup(strings.ToLower(key))
		if f == nil || f.Name == configFlag || f.Name == "help" {
			return fmt.Errorf("--config %s: unknown setting %q: use the names of the flags as keys, "+
				"without the leading dashes and without [tables]; %s", path, key, seeChangelog)
		}
		other, twice := spelling[f]
		if twice && !reflect.DeepEqual(keys[key], keys[other]) {
			return fmt.Errorf("--config %s: %s and %s are the same setting, and have different values: remove one of them", path, other, key)
		}
		if spelling[f] = key; given[f] || twice {
			continue
		}
		if err := setFromFile(f, keys[key]); err != nil {
			return fmt.Errorf("--config %s: %s: %w", path, key, err)
		}
	}
	return nil
}

func setFromFile(f *pflag.Flag, value any) error {
	switch value := value.(type) {
	case map[string]any, []map[string]any:
		return errors.New("is a table: write it as name = value")
	case []any:
		if _, list := f.Value.(pflag.SliceValue); !list && len(value) != 1 {
			return errors.New("is a list: want one value")
		}
		for _, item := range value {
			if err := setFromFile(f, item); err != nil {
				return err
			}
		}
		return nil
	}
	return flagvalue.Set(f, fmt.Sprint(value))
}
