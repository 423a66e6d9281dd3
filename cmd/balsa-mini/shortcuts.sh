# shellcheck shell=bash disable=SC2119,SC2120 # the reader passes the arguments
# Shortcuts for the book's experiments with the small server: see docs/book/12-small-server.md.
# They work in bash and zsh, in the top folder of balsa's source code:
#
#   source cmd/balsa-mini/shortcuts.sh
#
# Server N uses the ports 300N, 2100N and 2000N of $mini_host. Its process ID is ${mini_pids[N]}, so
# only the shell that has started a server can use it.

if [ "${BASH_SOURCE[0]-}" = "$0" ] || [ "${ZSH_EVAL_CONTEXT-}" = toplevel ]; then
	echo "load the shortcuts into your own shell: source $0" >&2
	exit 2
fi

mini_depth=$((${BASH_SUBSHELL:-0} + ${ZSH_SUBSHELL:-0}))
mini_host=${mini_host:-127.0.0.1}
unalias fresh build create start crash put get flood copy 2>/dev/null # an alias would hide the function

# fresh [DELAY] [FOLDER] replaces the cluster with an empty one of three servers.
fresh() {
	crash && build "$@" && rm -rf balsa-mini-data balsa-mini.log && create 1 && start 2 3
}

# build [DELAY] [FOLDER] builds the program for the servers that start from now on. With a delay such as
# 20ms, the compiler gets a changed disk.go, whose function save takes at least that long. Adding
# the delay to the real sync instead would make the experiments depend on the reader's disk.
build() {
	local argument delay='' folder=cmd/balsa-mini
	mini_need_source || return
	for argument; do
		case $argument in
		[0-9]*ms) delay=${argument%ms} ;;
		*) folder=${argument%/} ;;
		esac
		[ -f "./$folder/main.go" ] || mini_fail "$folder is neither a delay such as 20ms, nor a copy's relative path such as exercises/mini" || return
	done
	set -- -o "balsa-mini$(go env GOEXE)" "./$folder"
	if [ -n "$delay" ]; then
		mkdir -p balsa-mini-data
		sed -e 's/^package main/&; import slow "time"/' \
			-e "s/^func (.*) save(.*{/& slowEnd := slow.After($delay * slow.Millisecond); defer func() { <-slowEnd }();/" \
			"$folder/disk.go" >|balsa-mini-data/slow-disk
		grep -q slowEnd balsa-mini-data/slow-disk || mini_fail "$folder/disk.go has no method save to slow down" || return
		echo "{\"Replace\": {\"$folder/disk.go\": \"balsa-mini-data/slow-disk\"}}" >|balsa-mini-data/overlay
		set -- -overlay balsa-mini-data/overlay "$@"
	fi
	go build -buildvcs=false "$@"
}

# create N starts a server without seeds. If it has no data, it creates a cluster.
create() {
	[ $# = 1 ] || mini_fail 'usage: create N' || return
	mini_need_source && mini_need_ports "$1" && mini_launch "$1" && mini_wait "$1"
}

# start N... starts servers with n1, n2 and n3 as their seeds, so they never create a cluster.
start() {
	local n
	[ $# -gt 0 ] || mini_fail 'usage: start N...' || return
	mini_need_source && mini_need_ports "$@" || return
	for n; do
		mini_runs "$n" || mini_launch "$n" --seed-gossip-addrs "${mini_host}:20001,${mini_host}:20002,${mini_host}:20003" || return
	done
	mini_wait "$@"
}

# crash [N...] kills the given servers, or all that are running.
crash() {
	local n
	for n; do mini_need_server "$n" || return; done
	mini_need_main_shell || return
	if [ $# -gt 0 ]; then
		mini_kill "$@"
	else
		mini_kill {1..9} && mini_need_ports 1 2 3 4 # servers of another terminal would still be running
	fi
}

# put N KEY VALUE [CURL-OPTION...] writes through server N.
put() {
	[ $# -ge 3 ] || mini_fail 'usage: put N KEY VALUE' || return
	mini_need_server "$1" && mini_curl "$1" write -d "{\"key\":$(mini_json "$2"),\"value\":$(mini_json "$3")}" "${@:4}"
}

# get N KEY is a linearizable read on server N. It escapes every byte of the key, as in %2f.
get() {
	[ $# = 2 ] || mini_fail 'usage: get N KEY' || return
	mini_need_server "$1" && mini_curl "$1" "consistent_read/$(printf %s "$2" | od -An -v -tx1 | tr -d ' \n' | sed 's/../%&/g')"
}

# flood CLIENTS sends 500 writes to n1, and counts the responses by their status. Each client needs an
# open file, and macOS allows a process only 256. Discarding the bodies with -o would need a second one.
flood() {
	{ [ $# = 1 ] && [ "$1" -ge 1 ] && [ "$1" -le 200 ]; } 2>/dev/null || mini_fail 'usage: flood CLIENTS, from 1 to 200' || return
	mini_need_server 1 || return
	mini_curl 1 'write#[1-500]' -d '{"key":"x","value":"1"}' -w '\n%{http_code}\n' \
		--parallel --parallel-immediate --parallel-max "$1" | grep -x '[0-9][0-9][0-9]' | sort | uniq -c
}

# copy FOLDER copies the small server's source. The tests stay behind, and take the flag -copy FOLDER.
copy() {
	[ $# = 1 ] || mini_fail 'usage: copy FOLDER, such as exercises/mini' || return
	[ ! -e "$1" ] || mini_fail "$1 already exists: choose another name, or delete it to start over" || return
	mini_need_source && mkdir -p "$1" && cp cmd/balsa-mini/*.go "$1" && rm -f "$1"/*_test.go
}

# The shortcuts' helpers.

mini_launch() {
	local n=$1 pid
	[ -x ./balsa-mini ] || mini_fail 'there is no program yet: begin with fresh' || return
	mini_need_main_shell && touch balsa-mini.log || return
	./balsa-mini --id "$n" --api-addr "${mini_host}:300$n" --rpc-addr "${mini_host}:2100$n" \
		--gossip-addr "${mini_host}:2000$n" "${@:2}" 2>>balsa-mini.log &
	pid=$!
	mini_pids[n]=$pid
}

mini_kill() {
	local n
	[ -z "${ZSH_VERSION-}" ] || setopt local_options no_monitor # or zsh would report each job
	for n; do
		mini_runs "$n" && kill -9 "${mini_pids[n]}" && wait "${mini_pids[n]}"
		mini_pids[n]=
	done 2>/dev/null
}

# mini_wait N... waits until the servers are ready, for about 15 seconds in all.
mini_wait() {
	local n deadline=$((SECONDS + 15))
	for n; do
		until mini_is_ready "$n" 2>/dev/null; do
			mini_runs "$n" || mini_fail "n$n has exited. The end of balsa-mini.log:" "$(tail -n 8 balsa-mini.log)" || return
			((SECONDS < deadline)) || mini_fail "n$n is running, but has no leader or has not joined: see balsa-mini.log" || return
			sleep 0.2
		done
	done
}

# A ready server can confirm a read, has applied its whole log, and is a voter.
mini_is_ready() {
	mini_curl "$1" consistent_read/- -m 3 -o /dev/null -w '%{http_code}' | grep -q -e 200 -e 404 &&
		mini_curl "$1" cluster -m 3 | grep -q '"applied_index":\([0-9]*\),.*"last_index":\1,.*"voters":\[[0-9,]*'"$1"
}

mini_runs() { [ -n "${mini_pids[$1]-}" ] && kill -0 "${mini_pids[$1]}" 2>/dev/null; }

mini_need_number() {
	[[ $1 = [1-9] ]] || mini_fail "$1 is not a server: use a number from 1 to 9"
}

mini_need_server() {
	mini_need_number "$1" || return
	mini_runs "$1" || mini_fail "n$1 is not running, or was not started in this terminal: use start $1, or fresh"
}

# mini_need_ports N... checks that no other program would answer in place of these servers.
mini_need_ports() {
	local n
	for n; do
		mini_need_number "$n" || return
		! mini_runs "$n" || mini_fail "n$n is already running, so nothing was started: use crash $n first, or fresh" || return
		mini_curl "$n" cluster -m 5 >/dev/null 2>&1
		case $? in
		7) ;; # curl could not connect
		2 | 127) mini_fail 'the shortcuts need curl 7.68 or later' ;;
		*) mini_fail "port 300$n is in use: stop balsa demo, or run crash in the terminal that has started small servers." \
			"If that terminal is gone, find the process with: lsof -i :300$n" ;;
		esac || return
	done
}

# A subshell would lose the process IDs when it ends.
mini_need_main_shell() {
	((${BASH_SUBSHELL:-0} + ${ZSH_SUBSHELL:-0} == mini_depth)) || mini_fail 'servers cannot be started or crashed in a pipe or in parentheses'
}

mini_need_source() {
	[ -d cmd/balsa-mini ] || mini_fail "go to the top folder of balsa's source code first"
}

mini_curl() { curl -q --no-progress-meter --noproxy '*' "http://${mini_host}:300$1/api/$2" "${@:3}"; }

mini_json() { printf '"%s"' "$(printf '%s\n' "$1" | sed 's/["\\]/\\&/g')"; }

mini_fail() {
	printf '%s\n' "$@" >&2
	return 1
}
