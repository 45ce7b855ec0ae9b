### The texts of the web page. Those of a lesson are in its own file.

cluster-acknowledged = { $count } acknowledged
cluster-agrees =
    { $mode ->
        [kraft] All brokers agree with the metadata log.
       *[zookeeper] All brokers agree with the state in ZooKeeper.
    }
cluster-committed = committed
cluster-dead-but-registered =
    { $mode ->
        [kraft] { $broker } is dead, but has not been fenced yet.
       *[zookeeper] { $broker } is dead, but its ZooKeeper session has not expired yet.
    }
cluster-dead-leader =
    { $mode ->
        [kraft] The metadata log lists { $broker } as the leader of { $partition }, but it is dead.
       *[zookeeper] ZooKeeper lists { $broker } as the leader of { $partition }, but it is dead.
    }
cluster-epoch = epoch { $epoch }
cluster-leader-without-quorum =
    { $mode ->
        [kraft] Controllers: a leader without a quorum, { $up } of { $voters } voters up
       *[zookeeper] ZooKeeper: a leader without a quorum, { $up } of { $voters } up
    }
cluster-leads-partition = leads { $partition }
cluster-leads-partitions = leads { $count } partitions
cluster-more-differences = and { $count } more differences
cluster-new-leader =
    { $mode ->
        [kraft] Controllers: a new leader is waiting for its followers, { $up } of { $voters } voters up
       *[zookeeper] ZooKeeper: a new leader is waiting for its followers, { $up } of { $voters } up
    }
cluster-no-leader =
    { $mode ->
        [kraft] Controllers: no leader, { $up } of { $voters } voters up
       *[zookeeper] ZooKeeper: no leader, { $up } of { $voters } up
    }
cluster-none = none
cluster-partition = Partition
cluster-quorum =
    { $mode ->
        [kraft] Controllers: quorum, { $up } of { $voters } voters up
       *[zookeeper] ZooKeeper: quorum, { $up } of { $voters } up
    }
cluster-read = { $count } read
cluster-running-but-unregistered =
    { $mode ->
        [kraft] { $broker } is running, but is fenced.
       *[zookeeper] { $broker } is running, but has no ZooKeeper session.
    }
cluster-separate-ensembles = ZooKeeper: separate ensembles
cluster-several-leaders =
    { $mode ->
        [kraft] Controllers: { $count } leaders at once
       *[zookeeper] ZooKeeper: { $count } leaders at once
    }
cluster-stale-controller =
    { $mode ->
        [kraft] { $broker } acts as the controller (epoch { $epoch }), but the active one is { $actual }.
       *[zookeeper] { $broker } acts as the controller (epoch { $epoch }), but ZooKeeper lists { $actual }.
    }
cluster-stale-leader =
    { $mode ->
        [kraft] { $broker } acts as the leader of { $partition } (epoch { $epoch }), but the metadata log lists { $actual } (epoch { $actualEpoch }).
       *[zookeeper] { $broker } acts as the leader of { $partition } (epoch { $epoch }), but ZooKeeper lists { $actual } (epoch { $actualEpoch }).
    }
cluster-title = The cluster at { $time }
cluster-up = { $up } of { $voters }

events-all = all { $count }
events-causes = Causes
events-client = client
events-earlier = { $count } earlier
events-failed = failed
events-key-hint = events
events-later = { $count } later
events-next = Next key event
events-no-causes = No cause was recorded.
events-no-event-matches = Nothing matches.
events-pause = Pause playback
events-play = Play
events-play-hint = play
events-previous = Previous key event
events-search = Search
events-search-events = Search events
events-speed = Speed
events-step = step
events-ten-seconds-later = Ten seconds later
events-time = Time
events-title = Events
events-why = why?
events-why-label = Why: { $node } { $event }

legend-available = available
legend-expected = expected outage
legend-outage = outage
legend-partition = colour: leader; height: ISR size; dotted line: min.insync.replicas
legend-session =
    { $mode ->
        [kraft] unfenced: the controller considers the broker alive
       *[zookeeper] session: ZooKeeper considers the broker alive
    }

lesson-all-lessons = All lessons
lesson-as-you-predicted = as you predicted
lesson-check = Run to the end and check
lesson-csv-file-for-your = A CSV file for your class. Nothing is sent anywhere.
lesson-export-my-answers = Export my answers
lesson-further-reading = Further reading
lesson-minutes = { $count } min
lesson-moves = Moves: { $count } of at most { $max }
lesson-next = Next: { $title }
lesson-next-step = Next
lesson-no = No
lesson-not-as-you-predicted = not as you predicted
lesson-open-run = Open this run in the playground
lesson-score = { $correct } of { $total } correct
lesson-step = Step { $number }
lesson-yes = Yes
lesson-your-cluster = Your cluster
lesson-your-name = Your name

hold-count = { $count } held
hold-held = held
hold-hold = Hold
hold-how = Step to a message, or click one in the diagram, to hold it.
hold-later-messages-wait = Later messages on the same link wait behind a held message.
hold-link = Hold the messages from { $from } to { $to }
hold-messages = Messages
hold-release = Release
hold-release-link = Release the messages from { $from } to { $to }
hold-routine = Routine messages
hold-routine-hint = Also stop at heartbeats, empty fetches and connection attempts
live-acknowledged-records-were-lost = Acknowledged records were lost.
live-actions = Your actions
live-as-scenario = Your actions as a scenario
live-be-a-client = Or act as a client: produce one record, or consume the topic.
live-block-link = Block the link from { $from } to { $to }
live-click-arrow = Click an arrow to drop the packets from { $node } to that node.
live-click-node = Click a node to inject a fault
live-close = Close
live-compare = Compare
live-consume = Consume
live-download-rust-test = Download a Rust test
live-download-scenario = Download the scenario
live-expire-session = Expire the session
live-expire-session-hint =
    { $mode ->
        [kraft] Cuts its connection to the controllers until it is fenced.
       *[zookeeper] Cuts its connection to ZooKeeper until its session expires.
    }
live-fill-disk = Fill the disk
live-fork-hint = Go back to any time, try something else, and compare the runs.
live-free-disk = Free disk space
live-go-back = Go back
live-heal-link = Heal the link between { $from } and { $to }
live-in-the-past = You are in the past. A new action starts another run, and this one is kept.
live-isolate = Isolate
live-kill = Kill
live-needs-files = Keep these files next to it, with these names. Their secrets are not masked:
live-no-client-has-been = No client has been served yet.
live-no-leader-no-outage =
    { $mode ->
        [kraft] There is no active controller, but no client is affected.
       *[zookeeper] ZooKeeper has no leader, but no client is affected.
    }
live-no-more-events = No more events.
live-no-outage = No client is affected.
live-no-response = rehearsal is not responding. Start it again and open the new address.
live-outage = Outage: { $clients }.
live-pause = Pause
live-power-loss = Power off
live-produce = Produce
live-reconnect = Reconnect
live-replay = The scenario always replays this run: seed { $seed }, fingerprint { $fingerprint }.
live-resume = Resume
live-run = Run { $number }
live-run-for-another-minute = Run for another minute
live-same-until = The runs are the same until { $time }.
live-seed = seed { $seed }
live-shut-down = Shut down
live-simulating = Simulating…
live-start = Start
live-topic = Topic
live-two-runs-have-same = The two runs have the same events.
live-violation = An invariant or expectation was violated.

logs-acknowledged = acknowledged, not known to be committed
logs-committed = committed, in this node's view
logs-about-down = A node that is down or starting shows its last known log.
logs-about-transactions = “Committed” means replicated, even in an aborted transaction.
logs-different = logs differ
logs-index = index
logs-lost = lost
logs-lost-count = { $count } lost
logs-metadata = Metadata log
logs-offset = offset
logs-removed = removed
logs-stale-leader = stale leader
logs-sampled = The logs were last sampled at { $time }.
logs-title = Replicas at { $time }
logs-uncommitted = not known to be committed
logs-zookeeper = ZooKeeper transaction log

message-abort-transaction = { $from } asks { $to } to abort the transaction.
message-abort-transaction-label = abort
message-ack = { $from } tells { $to } that change { $value } is on its disk.
message-ack-label = stored
message-add-to-transaction = { $from } asks { $to } to add a partition to a transaction.
message-add-to-transaction-label = add
message-answer = { $from } responds to { $to }.
message-answer-label = ok
message-ask-pre-vote = { $from } asks { $to } whether it would get its vote.
message-ask-pre-vote-label = pre-vote?
message-ask-vote = { $from } asks { $to } for its vote in epoch { $value }.
message-ask-vote-label = vote?
message-assign = { $from } asks { $to } for its assignment.
message-assign-label = assignment?
message-assignment = { $from } tells { $to } which partitions to read.
message-assignment-label = assignment
message-ballot = { $from } tells { $to } that it votes for { $value }.
message-ballot-label = for { $value }
message-catch-up = { $from } compares its log with that of { $to }.
message-catch-up-label = compare logs
message-commit = { $from } tells { $to } that change { $value } is committed.
message-commit-label = commit
message-commit-offsets = { $from } commits its offsets to { $to }.
message-commit-offsets-label = offsets
message-commit-transaction = { $from } asks { $to } to commit the transaction.
message-commit-transaction-label = commit
message-connect = { $from } tries to connect to { $to }.
message-connect-label = connect
message-diverged = { $from } tells { $to } that its log diverges from the leader's.
message-diverged-label = truncate
message-fate-cut = A network partition drops it.
message-fate-held = It is held on its way.
message-fate-released = It is held on its way, and released later.
message-fate-resent = This is a retransmission.
message-fate-unheard = It never arrives.
message-fate-waits = It is delayed because the receiver is paused.
message-fetch = { $from } fetches from { $to }, which also reports its position.
message-fetch-label = fetch
message-heartbeat = { $from } sends a heartbeat to { $to }.
message-heartbeat-label = heartbeat
message-isr-change = { $from } asks { $to } to change the ISR.
message-isr-change-label = new ISR?
message-join = { $from } asks { $to } to join the group.
message-join-label = join
message-known-leader = { $from } tells { $to } that { $value } is the leader.
message-known-leader-label = { $value } leads
message-leader-change = { $from } sends the new leader and ISR to { $to }.
message-leader-change-label = new roles
message-leave = { $from } tells { $to } that it is leaving.
message-leave-label = leave
message-lookup = { $from } asks { $to } for metadata.
message-lookup-label = who leads?
message-marker = { $from } asks { $to } to write a transaction marker.
message-marker-label = marker
message-new-leader = { $from } tells { $to } that it leads in epoch { $value }.
message-new-leader-label = I lead
message-new-producer = { $from } asks { $to } for a producer id and an epoch.
message-new-producer-label = producer id?
message-no = { $from } denies its vote to { $to }.
message-no-label = no
message-no-records = { $from } has no new records for { $to }.
message-no-records-label = nothing new
message-notice = { $from } sends a watch notification to { $to }.
message-notice-label = changed
message-one-produce = { $from } sends a record to { $to }.
message-one-produce-label = record
message-one-records = { $from } returns a record to { $to }.
message-one-records-label = record
message-produce = { $from } sends { $value } records to { $to }.
message-produce-label = records
message-proposal = { $from } proposes change { $value } to { $to }.
message-proposal-label = proposal
message-read = { $from } reads from { $to }.
message-read-label = read
message-rebalance-in-progress = { $from } tells { $to } to join the group again.
message-rebalance-in-progress-label = join again
message-records = { $from } returns { $value } records to { $to }.
message-records-label = records
message-refusal = { $from } rejects the request from { $to }: { $value }.
message-refusal-label = rejected
message-register = { $from } registers with { $to }.
message-register-label = register
message-request = { $from } sends a request to { $to }.
message-request-label = request
message-bytes = { $from } sends { $value } B of data to { $to }.
message-bytes-label = { $value } B
message-text = { $from } sends “{ $value }” to { $to }.
message-text-label = { $value }
message-resign = { $from } tells { $to } that it no longer leads.
message-resign-label = I resign
message-response-to = { $api } response
message-write = { $from } sends a write to { $to }.
message-write-label = write
message-written = { $from } acknowledges the write of { $to }.
message-written-label = acknowledged
message-yes = { $from } grants its vote to { $to }.
message-yes-label = yes

picture-acks = { $count } of { $total } acks
picture-active-controller = active controller
picture-auto = auto
picture-ballots = { $votes } of { $voters } for { $candidate }
picture-before = This is the state just before the event.
picture-behind = { $count } behind
picture-controller = controller: { $name }
picture-duplicated = { $count } duplicated
picture-election-timer = next election in { $time }
picture-eligible-lead = eligible to lead
picture-entries-behind = { $count } entries behind
picture-entries-lost = Committed entries lost: { $count }
picture-faster = { $factor }× faster
picture-fenced = fenced
picture-goals = Goals
picture-guest = guest
picture-has-partition = has partition { $partition }
picture-how-read-picture = How to read the picture
picture-in-isr = in the ISR
picture-isr-acks = ISR: { $count } of { $total } acks
picture-lag-exceeded = lag limit exceeded
picture-lag-timer = lag limit in { $time }
picture-leader-timer = leader timeout in { $time }
majorities-commit = first to store { $leader }'s last commit
majorities-disjoint = no server in both
majorities-election = elected { $leader }
majorities-in-both = { $servers } are in both
majorities-not-voter = not a voter
majorities-one-in-both = { $servers } is in both
majorities-title = Who decided, oldest first
picture-client-holds-lock = “I hold the lock”
picture-client-holds-token = “I hold the lock”, token { $token }
picture-client-lacks-lock = has no lock
picture-client-read = last read: { $value }
picture-client-wrote = last wrote: { $value }
picture-majority = { $count } of { $voters }: a majority
picture-no-majority = { $count } of { $voters }: not a majority
picture-legend = Brokers are squares, controllers diamonds, ZooKeeper servers hexagons, and clients circles. A filled server is a leader, and a band joins it to the voters that follow it and can reach it. A client with a green outline is being served, and one marked “!” is stuck. A yellow halo marks the subject of this step. A ring is a running timeout. Small boxes next to a node are log entries, pale until they are committed. Moving items are messages: click one to see its content.
picture-logs = Logs: { $name }
picture-no-partitions = no partitions
picture-no-session = no session
picture-not-in-isr = not in the ISR
picture-observer = observer
picture-partitions = partitions { $partitions }
picture-pre-votes = { $votes } of { $voters } pre-votes
picture-quorum-timer = resigns in { $time }
picture-real-time = real time
picture-records-lost = Acknowledged records lost: { $count }
picture-injected-bug = Injected bug: { $names }
picture-outage = outage, { $time }
picture-restarted = restarted
picture-save-picture = Save the picture
picture-session-timer = session expires in { $time }
picture-slow-motion = slow motion
picture-stale-leader = stale leader
picture-votes = { $votes } of { $voters } votes
picture-waiting = waiting, { $time }
picture-zone = zone { $zone }

share-title = Share this run
share-step = Share this step
share-embed = Embed the figure in your own page
share-no-such-step = This lesson or step does not exist.
share-copied = Copied
share-local = This link works only on this computer, while the command that serves this page is running.
share-send-code = Send this code instead. Others can paste it at the bottom of their own Lessons page.
share-send-files = Send the scenario file and your cluster files instead.
share-code = Code to send
share-paste = Paste a code or a local link
share-open = Open
share-different-run = This run differs from the one that was shared: the link is from version { $linked }, and this is { $current }.
share-impossible = No link was created: with their secrets masked, the files give a different run.
share-include-files = Include my files in the link, with secrets masked
share-review = The link contains exactly this. Review it before you share it.
share-same-run = This link is from version { $linked }. Version { $current } gives the same run.

site-add = Add
site-back = Back
site-cancel = Cancel
site-cancelled = Cancelled.
site-copy = Copy
site-docker-compose-strimzi-helm = Docker Compose, Strimzi, helm template, Terraform, server.properties, a snapshot
site-documentation = Docs
site-drop-files = Drop files or directories here, or choose files
site-file-too-large = { $file } is too large.
site-files-title = Which failures can your cluster survive?
site-for-class = For a class
site-inject-faults = Inject faults manually
site-just-show-me = Just show me
site-lesson = Lesson
site-lesson-two-files-name = A lesson is two files: NAME.lesson.toml and NAME.toml.
site-lessons = Lessons
site-library = Library
site-library-hint = Watch a scenario, and take over at any time.
site-link = Link
site-link-newer = This link is from a newer version. Open it in the latest version.
site-load-failed = The simulator could not be loaded. Reload the page.
site-loading = Loading the simulator…
site-next-message = Next message
site-not-yet-start-again = Not yet. Start again, or go back in time.
site-open-lesson-your-own = Open a lesson of your own
site-or-paste-file = Or paste a file
site-playground = Playground
site-previous-message = Previous message
site-projector = Projector
site-remove-file = Remove { $file }
site-result = Result
site-share = Share
site-solved = Solved!
site-start-again = Start again
site-storage-unreadable = The data that this site saved in your browser is from a newer version, or is damaged. It is left as it is, and changes to it are not saved. Use the latest version, or clear the data of this site.
site-this-link-incomplete-or = This link is incomplete or damaged.
site-what-can-happen-cluster = What can happen to a cluster
site-your-files-stay-on = Your files stay on this computer, and your real cluster is never touched.
site-your-turn = Your turn

state-down = down
state-ended = finished
state-following = follower
state-leading = leader
state-looking = looking
state-paused = paused
state-running = running
state-serving = serving
state-standalone = standalone
state-starting = starting
state-stopping = stopping
state-synchronizing = syncing

timeline-all-lanes = all { $count } lanes
timeline-compare = Compare with a mitigation
timeline-legend = Legend
timeline-mitigated = Mitigated
timeline-controller = controller
timeline-first-difference = first difference
timeline-outage = outage
timeline-steps = Steps

filter-all-nodes = All nodes
filter-all-partitions = All partitions
filter-node = Filter by node
filter-partition = Filter by partition

metrics-no-partitions = No metric matches. This run has too many partitions to record metrics for each.
metrics-none = No metric matches.
metrics-steady = Metrics that do not change: { $count }

sequence-arrival = { $to } receives “{ $label }” from { $from }.
sequence-elections = Elections
sequence-everything = Everything
sequence-go-there = Go there
sequence-key = Time runs downwards, not to scale. ✕ marks a lost message, and ‖ one that waits.
sequence-none = No messages so far.
sequence-not-recorded = Messages were recorded only from { $from } to { $until }.
sequence-sampled = Routine messages are sampled: at most one of each type per link in { $time }.
sequence-title = Message sequence diagram
sequence-writes = Writes

listeners-advertised = advertises
listeners-advertised-by = advertised by { $brokers }
listeners-bootstrap = bootstrap address
listeners-bound = listens on
listeners-client = Connections of the client “{ $client }”
listeners-name = listener
listeners-no-response = no response
listeners-own-host = refused: this is the client's own host
listeners-refused = refused: nothing listens there
listeners-unknown-host = unknown host

zoom-hint = To zoom, press +, - or 0, drag on the time axis, or scroll with Ctrl.
zoom-in = Zoom in
zoom-out = Zoom out
zoom-reset = Whole run

puzzle-all = All puzzles
puzzle-bug = The bug
puzzle-bug-not-needed = Not solved: these moves do the same harm on the correct server. Find moves that need the bug.
puzzle-buggy = With the bug
puzzle-check = Check
puzzle-correct = Correct server
puzzle-goal = Your goal
puzzle-goal-missed = Not yet: with these moves, the run ends without reaching the goal. Add a move, or undo one.
puzzle-heading = Break a server that has a bug
puzzle-hint = Hint { $number }
puzzle-hold-to = Hold its messages to:
puzzle-how = Select a node to make a move, then let time pass. “Check” runs your moves to the end.
puzzle-lead = In each puzzle, the servers ignore one rule of their protocol. Find the faults that turn this into real harm, then watch the correct server face the same moves.
puzzle-length = { $count }-move solution
puzzle-linked-moves = Moves from the link (not counted as yours)
puzzle-moves = Your moves
puzzle-next = Next puzzle
puzzle-no-harm = No other invariant was violated either.
puzzle-no-moves = None so far.
puzzle-not-violated = Same moves, no violation
puzzle-number = Puzzle { $number } of { $total }
puzzle-other-harm = However, these invariants were violated: { $invariants }
puzzle-over = The run has ended. Check your moves, or go back in time.
puzzle-puzzles = Puzzles
puzzle-share = Share this solution
puzzle-solution = Solution
puzzle-solved = Solved! Now watch the same moves on the correct server.
puzzle-undo = Undo
puzzle-violated = Invariant violated at { $time }
puzzle-why = Why the real rule prevents this

requests-dropped = { $count } requests are omitted. rehearsal explain --show requests lists all of them.
requests-no-response = none
requests-only-errors = only errors
requests-repeats = and { $count } similar until { $time }
requests-request = Request
requests-response = Response
requests-search = Search requests

tab-logs = Logs
tab-metrics = Metrics
tab-replicas = Replicas
tab-requests = Requests
tab-sequence = Sequence
tab-summary = Summary

window-panels = Panels
window-violation = Violation at { $time }
window-watch = Watch it happen

first-title = Kafka and quorums: see it, break it, build it
first-sentence = Break a simulated cluster to learn how Kafka and quorums work.
first-click = Click a server to kill it. Click it again to restart it.
first-killing = Killing { $node }…
first-restarting = Restarting { $node }…
first-writes-continue = { $up } of { $voters } up: writes continue
first-client-waits = { $up } of { $voters } up: there is a leader, but the client still waits
first-no-leader = { $up } of { $voters } up: writes wait for a leader
first-no-majority = { $up } of { $voters } up: no majority, so writes stop
first-see = See it
first-see-hint = Predict what a failure does, then watch it happen.
first-break = Break it
first-break-hint = Each puzzle's servers have a bug. Find the moves that expose it.
first-puzzles = Choose a puzzle
first-build = Build it
first-build-hint = Write a replicated register in Rust, and test it with faults.
first-lab = Read the lab guide
first-lab-local = In rehearsal's source code, follow `docs/lab.md` and work in `scenarios/lab`.
course-continue = Continue: { $title }
course-progress = { $solved } of { $total } completed
course-start = Start: { $title }

form-brokers = Brokers
form-replicas = Replication factor
form-title = Cluster settings. A change starts a new run.
form-voters =
    { $mode ->
        [kraft] Controllers
       *[zookeeper] ZooKeeper servers
    }

subject-lag = Lag: records after the group's committed offset
subject-reads = Messages per 100 reads, counted over { $count } reads
subject-writes = Messages per 100 writes, counted over { $count } writes
znodes-changed = changed
znodes-created = created
znodes-deleted = deleted
znodes-empty = Empty znodes: { $count }
znodes-ephemeral = ephemeral: { $owner }
znodes-hidden = (data not recorded)
znodes-title = Znodes in ZooKeeper
