// The texts about ZooKeeper, as they read for a KRaft cluster.

import { type Phrase, t } from "./language";

const ON_KRAFT = {
  "session: ZooKeeper counts the broker as alive":
    "unfenced: the controllers count the broker as alive",
  "ZooKeeper: quorum, {0} of {1} up": "Controllers: quorum, {0} of {1} voters up",
  "ZooKeeper: a leader without a quorum, {0} of {1} up":
    "Controllers: a leader without a quorum, {0} of {1} voters up",
  "ZooKeeper: {0} servers lead at once": "Controllers: {0} lead at once",
  "ZooKeeper: no leader, {0} of {1} up": "Controllers: no leader, {0} of {1} voters up",
  "All brokers agree with what ZooKeeper has recorded.": "All brokers agree with the metadata log.",
  "{0} is dead, but its session in ZooKeeper has not ended.":
    "{0} is dead, but has not been fenced yet.",
  "{0} is running, but has no session in ZooKeeper.": "{0} is running, but is fenced.",
  "ZooKeeper says that {0} leads {1}, but it is dead.":
    "The metadata log says that {0} leads {1}, but it is dead.",
  "{0} believes that it is the controller (epoch {1}); ZooKeeper says {2}.":
    "{0} believes that it is the controller (epoch {1}); the active one is {2}.",
  "{0} believes that it leads {1} (epoch {2}); ZooKeeper says {3} (epoch {4}).":
    "{0} believes that it leads {1} (epoch {2}); the metadata log says {3} (epoch {4}).",
  "ZooKeeper has no leader, but no client is interrupted.":
    "There is no active controller, but no client is interrupted.",
  "Keeps it from ZooKeeper until its session has timed out.":
    "Keeps it from the controllers until it is fenced.",
} satisfies Partial<Record<Phrase, Phrase>>;

/** Translates a text about ZooKeeper, or its counterpart if the cluster is on KRaft. */
export function tOn(
  story: { is_kraft: boolean },
  text: keyof typeof ON_KRAFT,
  ...values: (string | number)[]
): string {
  return t(story.is_kraft ? ON_KRAFT[text] : text, ...values);
}
