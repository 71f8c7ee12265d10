/** Receivers of notifications, and what they get. */
import type { Stored } from "./base-types.ts";
import type { Finding } from "./skep-types.ts";

export interface Receiver extends Stored {
  readonly Name?: string;
  /** Host and port: all that is shown of the URL. */
  readonly Host: string;
  readonly Heartbeat: boolean;
  /** Absent for `json`. */
  readonly Format?: string;
  /** It gets only the findings about this team's objects. */
  readonly Team?: string;
  /** Absent until the first request. */
  readonly Delivery?: {
    /** Why the last request failed; absent if it was accepted. */
    readonly Error?: string;
    /** When the requests began to succeed, or to fail. */
    readonly Since: string;
    /** Several in a row have failed. */
    readonly Failing: boolean;
    /** How many notices it has refused for good since the last successful test. */
    readonly Lost?: number;
  };
}

/** The beginning or the end of a finding. */
export interface Notice extends Omit<Finding, "TaskID"> {
  readonly State: "new" | "resolved";
}

/** The body that is posted to a webhook. */
export interface Notification {
  /** For people; the field that Slack and Mattermost show. */
  readonly text: string;
  readonly ClusterID: string;
  /** From `swarm update --name`. Absent if the swarm has no name. */
  readonly ClusterName?: string;
  /** Host name of the manager that sends it. */
  readonly Manager: string;
  /** The oldest first. Empty in a test. */
  readonly Findings: readonly Notice[];
}
