### The texts of the playground.

hold-count = { $count } held
hold-elections = Only elections
hold-elections-hint = Stop only at votes, pre-votes and the announcements of leaders
hold-hold = Hold
hold-how = Step to a message, or click one in the diagram, to hold it.
hold-later-messages-wait = Later messages on the same link wait behind a held message.
hold-link = Hold the messages from { $from } to { $to }
hold-messages = Messages
hold-release = Release
hold-release-link = Release the messages from { $from } to { $to }
hold-routine = Routine messages
hold-routine-hint = Also stop at heartbeats, empty fetches and connection attempts
live-actions = Your actions
live-as-scenario = Your actions as a scenario
live-be-a-client = Or act as a client: produce one record, or consume the topic.
live-change-seed = Repeat your actions with seed { $seed }? That replaces the current runs.
live-click-arrow = Click an arrow to drop the packets from { $node } to that node.
live-click-node = Click a node to inject a fault
live-close = Close
live-compare = Compare
live-consume = Consume
live-delete = Delete the run
live-delete-run = Delete run { $number } and its actions?
live-differs-after-reload = These files give another run than before the reload. Add the originals under Your cluster.
live-download-rust-test = Download a Rust test
live-download-scenario = Download the scenario
live-earlier-runs = Back to your runs of { $name }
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
live-in-the-past = You are in the past. A new action starts another run, and this one is kept.
live-isolate = Isolate
live-kill = Kill
live-masked-files = After the reload, the runs use copies of your files that have only the simulated settings.
live-needs-files = The scenario comes in an archive with { $files }, whose secrets are not masked. For the Rust test, copy those files next to Cargo.toml, and enable the feature “import”.
live-no-files = Your files could not be kept in this tab. Add them again under Your cluster.
live-no-more-events = No more events.
live-pause = Pause
live-power-loss = Power off
live-produce = Produce
live-reconnect = Reconnect
live-replace-run = At most { $max } runs are kept. Replace this one from here on, with its later actions?
live-replay = The scenario always replays this run: seed { $seed }, fingerprint { $fingerprint }.
live-resume = Resume
live-run = Run { $number }
live-run-for-another-minute = Run for another minute
live-same-until = The runs are the same until { $time }.
live-seed = Seed
live-shut-down = Shut down
live-start = Start
live-too-many-actions = A run can have at most { $max } actions.
live-topic = Topic
live-two-runs-have-same = The two runs have the same events.
share-edited-link = This run differs from the one that was shared: the link was edited, or is from another build.
share-title = Share this run
share-step = Share this step
share-embed = Embed the figure in your own page
share-different-run = This run differs from the one that was shared: the link is from version { $linked }, and this is { $current }.
share-impossible = No link was created: with their secrets masked, the files give a different run.
share-include-files = Include my files in the link, with secrets masked
share-review = The link contains exactly this. Review it before you share it.
share-same-run = This link is from version { $linked }. Version { $current } gives the same run.
site-add = Add
site-discard-runs = Other files discard your runs on this cluster. Continue?
site-docker-compose-strimzi-helm = Docker Compose, Strimzi, helm template, Terraform, server.properties, a snapshot
site-drop-files = Drop files or directories here, or choose files
site-files-have-errors = The cluster files have errors, so no failure was simulated.
site-files-lost = The reload could not keep these files, so add them again: { $files }
site-files-not-kept = A reload cannot keep these files.
site-files-replaced = Replaced: { $files }
site-files-restored = The reload kept only the simulated settings of your files, without secrets. That is enough to inject faults. For the analysis, add the files again: { $files }
site-files-title = Which failures can your cluster survive?
site-files-unrelated = Not read, because the format is not one for clusters: { $files }
site-forget-files = Forget the files
site-inject-faults = Inject faults manually
site-keep-both = Keep both versions
site-library-hint = Watch a scenario, and take over at any time.
site-next-message = Next message
site-no-scenario-matches = No scenario matches.
site-or-paste-file = Or paste a file
site-other-findings = Warnings and notes about the files
site-previous-message = Previous message
site-remove-file = Remove { $file }
site-result = Result
site-share = Share
site-unknown-scenario = The library has no scenario named “{ $name }”.
site-what-can-happen-cluster = What can happen to a cluster
site-your-files-stay-on = Your files stay on this computer, and your real cluster is never touched.
form-brokers = Brokers
form-discard-runs = Another cluster starts without your runs and actions. Continue?
form-replicas = Replication factor
form-title = Cluster settings. A change starts a new run.
form-voters =
    { $mode ->
        [kraft] Controllers
       *[zookeeper] ZooKeeper servers
    }
