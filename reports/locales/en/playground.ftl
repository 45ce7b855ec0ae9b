### The texts of the playground.

hold-count = { $count } held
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
live-start = Start
live-topic = Topic
live-two-runs-have-same = The two runs have the same events.
live-violation = An invariant or expectation was violated.
share-title = Share this run
share-step = Share this step
share-embed = Embed the figure in your own page
share-different-run = This run differs from the one that was shared: the link is from version { $linked }, and this is { $current }.
share-impossible = No link was created: with their secrets masked, the files give a different run.
share-include-files = Include my files in the link, with secrets masked
share-review = The link contains exactly this. Review it before you share it.
share-same-run = This link is from version { $linked }. Version { $current } gives the same run.
site-add = Add
site-docker-compose-strimzi-helm = Docker Compose, Strimzi, helm template, Terraform, server.properties, a snapshot
site-drop-files = Drop files or directories here, or choose files
site-files-title = Which failures can your cluster survive?
site-inject-faults = Inject faults manually
site-library-hint = Watch a scenario, and take over at any time.
site-next-message = Next message
site-or-paste-file = Or paste a file
site-previous-message = Previous message
site-remove-file = Remove { $file }
site-result = Result
site-share = Share
site-what-can-happen-cluster = What can happen to a cluster
site-your-files-stay-on = Your files stay on this computer, and your real cluster is never touched.
form-brokers = Brokers
form-replicas = Replication factor
form-title = Cluster settings. A change starts a new run.
form-voters =
    { $mode ->
        [kraft] Controllers
       *[zookeeper] ZooKeeper servers
    }
