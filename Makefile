# `make` lists the targets. They install what is missing first, and say so.

suites := house rust rustdoc c headers libzkcoord runtimes python tooz node packages publishing releases plain languages prometheus transactions oldest threads simulation grid calls

.DEFAULT_GOAL := help
.PHONY: help setup demo test check test-full lint format docs guide $(suites) lib install uninstall dist bench bench-quick bench-counts matrix platforms simulate costs faults fuzz clean

##@ Start here
help:         ## List the targets
	@awk -f .ci/tools/help.awk $(MAKEFILE_LIST)
setup:        ## Fetch what building and testing need into .build; needs no root
	@.ci/setup.sh tests check
demo:         ## Start a server, and let four languages contend for one lock
	@.ci/suites/demo.sh
test:         ## Run the quick tests in all languages; the last line is "N passed, M failed" (CHECK=yes adds `make check`)
	@.ci/test.sh $(if $(filter yes,$(CHECK)),gate,test)
check:        ## Run the slow tests, linters, type checkers and the simulator, and check documents, packages and compatibility
	@.ci/test.sh check
test-full: setup ## Both in their long forms, and more; resumes (PARTS="tests searches releases servers packages documents" SEED=)
	@$(if $(SEED),ZKCOORD_TEST_LONG_SEED=$(SEED)) .ci/test.sh full $(PARTS)

##@ Source
lint: setup   ## Check format, lints and types in all languages
	@.ci/suites/lint.sh
format: setup ## Format the sources in all languages
	@.ci/suites/lint.sh --fix

docs: setup   ## Build the site with search and all API references into .build/site/book
	@.ci/suites/docs.sh

guide: setup  ## Type the commands of README and docs as a reader would, and run all their code
	@.ci/suites/guide.sh

##@ One suite
house:        ## Check the house rules: links, names in documents, parity of the languages
rust:         ## Test the core, the C ABI and the test kit, and run their examples
rustdoc:      ## Build the reference of the crate, and test its examples
c:            ## Test the C and C++ headers, with sanitizers
headers:      ## Compile each header alone
libzkcoord:   ## Test the C library as it is installed, and compare its ABI
runtimes:     ## Run the examples for Asio and Go
python:       ## Test the Python package
tooz:         ## Run the tests of OpenStack's tooz with our driver, and with its own
node:         ## Test the Node package
packages:     ## Build the packages of a release for x64 with glibc, and install and use each
publishing:   ## Rehearse a release against registries on loopback, and try the newest npm, Node, Bun and Deno
releases:     ## Check that programs of the last release still run, and that formats keep their versions
plain:        ## Test the crate as a user's dependency: by path, from git, vendored and packaged
languages:    ## Let programs of four languages contend, be killed and elect leaders
prometheus:   ## Test the metrics, the alerts and the dashboard with a real Prometheus
transactions: ## Run the recipes for web servers through outages and timeouts, with a real PostgreSQL
oldest:       ## Run the recipes for frameworks with the oldest versions that the manual names
threads:      ## Run the threads of the core in many orders, under shuttle
simulation:   ## Run the core under the faults of fixed seeds, on virtual time
grid:         ## Compare the cost of simulated outages with that of the last release
calls:        ## Compare the calls of an operation in C, Python and Node with those of the last release
$(suites): setup
	@.ci/suites/$@.sh

##@ C library
lib:          ## Build libzkcoord (TLS=yes|no)
install:      ## Install it (PREFIX=/usr/local LIBDIR=PREFIX/lib DESTDIR=)
uninstall:    ## Remove what `make install` installed, with the same variables
lib install uninstall:
	@ffi/install/install.sh $(@:lib=build)

##@ Other
dist: setup   ## Build the packages of a release for Linux into dist/ (TARGETS="linux-x64-gnu" for some of packaging/targets.json)
	@packaging/dist.sh $(TARGETS)
bench: setup  ## Measure all that docs/performance.md shows, and draw its charts (PARTS="locks 10ms" for some of it)
	@.ci/bench.sh publish $(PARTS)
bench-quick: setup ## Measure speed beside Curator, kazoo and a minimal client (BENCH="lock add-16" for some of it)
	@.ci/bench.sh $(BENCH)
bench-counts: setup ## Count the instructions and allocations of each operation
	@.ci/bench.sh counts
matrix: setup ## Test against ZooKeeper 3.5, 3.6 and 3.9 (VERSIONS="3.5.9" for some of it)
	@.ci/suites/matrix.sh $(VERSIONS)
platforms:    ## Test Windows under Wine and free-threaded Python, and link for macOS (PLATFORMS="windows" for some of it)
	@.ci/suites/platforms.sh $(PLATFORMS)
simulate:     ## Search for faults on virtual time (MINUTES=30 WORKLOAD=), or print the history of one run (SEED= WORKLOAD= MESSAGES=yes)
	@.ci/suites/simulation.sh $(if $(WORKLOAD),--workload $(WORKLOAD)) $(if $(MESSAGES),--messages) \
		$(if $(SEED),--seed $(SEED),--from $$(date +%s)000 --seconds $$((60 * $(or $(MINUTES),30))))
costs:        ## Rewrite the simulator's tables, costs.md and job-endings.txt
	@.ci/suites/simulation.sh costs
faults: setup ## Kill, pause and partition real servers under zkcoord, kazoo and Curator, and check the histories (MINUTES=30 SEED=), or compare their recoveries (OUTAGES=all)
	@.ci/suites/campaign.sh $(if $(OUTAGES),outages $(OUTAGES),--minutes $(or $(MINUTES),30) $(if $(SEED),--seed $(SEED)))
fuzz: setup   ## Run each fuzz target of the parsers (MINUTES=5, TARGETS="path job" for some of them)
	@.ci/suites/fuzz.sh $(or $(MINUTES),5) $(TARGETS)
clean:        ## Remove everything that was built
	cargo clean
	rm -rf .build dist
