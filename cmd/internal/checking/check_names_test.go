package checking

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// jepsenNotations are the formats of an entry, from its type, function and value.
var jepsenNotations = map[string]string{
	"edn":  "{:process 0 :type :%s :f :%s :value %s}\n",
	"text": "0\t:%s\t:%s\t%s\n",
	"log":  "INFO  jepsen.util - 0\t:%s\t:%s\t%s\n",
	"json": `{"process":0,"type":%q,"f":%q,"value":%s}` + "\n",
}

// inNotation is like [jepsen], for requests with values in JSON.
func inNotation(notation string, requests ...string) (file string) {
	toEDN := strings.NewReplacer("null", "nil", `"from":`, ":from ", `"to":`, ":to ", `"amount":`, ":amount ", ":", " ")
	for _, request := range requests {
		if notation != "json" {
			request = toEDN.Replace(request)
		}
		f, rest, _ := strings.Cut(request, " ")
		values := strings.Split(rest, " -> ")
		file += fmt.Sprintf(jepsenNotations[notation], "invoke", f, values[0]) + fmt.Sprintf(jepsenNotations[notation], "ok", f, values[len(values)-1])
	}
	return file
}

func TestNamesAsKeys(t *testing.T) {
	// The last request of each model is wrong. The name replaces the @.
	for _, requests := range [][]string{
		{`write [@,1]`, `write ["z",2]`, `cas [@,[1,3]]`, `read [@,null] -> [@,3]`, `read [@,null] -> [@,1]`},
		{`put [@,"a"]`, `append [@,"b"]`, `get [@,null] -> [@,"ab"]`, `get [@,null] -> [@,"a"]`},
		{`add [@,1]`, `add ["z",2]`, `read [@,null] -> [@,1]`, `read [@,null] -> [@,3]`},
		{`add [@,"a"]`, `add ["z","b"]`, `read [@,null] -> [@,["a"]]`, `read [@,null] -> [@,["b"]]`},
		{`acquire [@,null]`, `acquire ["z",null]`, `acquire [@,null]`},
		{`txn [["w",@,1],["w","z",2]]`, `txn [["r",@,1]]`, `txn [["r",@,2]]`},
		{`txn [["append",@,"a"]]`, `txn [["r",@,["a"]]]`, `txn [["r",@,null]]`},
		{`read null -> {@:5,"z":5}`, `transfer {"from":@,"to":"z","amount":1}`, `read null -> {@:4,"z":6}`, `read null -> {@:5,"z":6}`},
	} {
		for notation := range jepsenNotations {
			for _, name := range []string{"my rent", "7", "R&D:a/b", "nil", "家賃"} {
				quoted := `"` + name + `"`
				file := func(n int) string { return strings.ReplaceAll(inNotation(notation, requests[:n]...), "@", quoted) }
				wantResult(t, file(len(requests)-1), 0, "^linearizable")
				shown := regexp.QuoteMeta(quoted)
				wantResult(t, file(len(requests)), 1, `^not linearizable: keys? ("z", )?`+shown+`[^\\]*client 0: [^\\]*[(,]`+shown+`[^\\]*$`)
			}
		}
	}
}

func TestSpellingsOfAccounts(t *testing.T) {
	for read, from := range map[string]string{`{:a %d}`: `"a"`, `{"a" %d}`: `:a`, `{1 %d}`: `"1"`, `#:bank{:a %d}`: `:bank/a`} {
		transfer := "transfer {:from " + from + " :to :b :amount 1}"
		back := "transfer {:to " + from + " :from :b :amount 1}"
		wantResult(t, jepsen("read nil -> "+fmt.Sprintf(read, 5), transfer, back, "read nil -> "+fmt.Sprintf(read, 5)), 0, "on 2 keys")
	}
	wantResult(t, jepsen(`transfer {:from 1 :to 2 :amount 1}`, `read nil -> {:a 1 "a" 2}`), 2, `account "a" twice`)
	wantResult(t, jepsen(`transfer {:source 1 :to 2 :amount 1}`), 2, "needs the value")
}

func TestEverythingThatClojurePrintsIsRead(t *testing.T) {
	for _, v := range []string{`##Inf`, `##-Inf`, `##NaN`, `#"\d+\""`, `#'jepsen.core/run!`, `#:a{:b 1}`, `#object[Thread 0x1f "t"]`, `1/2`} {
		wantResult(t, jepsen("write "+v, "read nil -> "+v), 0, "^linearizable")
	}
	wantResult(t, jepsen("write ##Inf", "read nil -> ##-Inf"), 1, "##-Inf")
}

func TestExplanationKeepsTextsApart(t *testing.T) {
	wantResult(t, jepsen(`write 1`, `write "1"`, `read nil -> 1`), 1, "-> \"1\".*would have been `\"1\"`")
	long := strings.Repeat("家", 20)
	wantResult(t, jepsen(`read ["`+long+`" 1]`), 1, `get\("家+"\.\.\."家+"`)
}
