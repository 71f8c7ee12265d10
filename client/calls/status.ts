/** Reads what `statusOf` needs. What cannot be read becomes a finding, and does not hide the rest. */
import type { Finding, Health } from "../../contract/api/skep-types.ts";
import { ruleOf } from "../../contract/node-conditions.ts";
import { messageOf, SwarmError } from "../../lib/errors.ts";
import { send, type Requests } from "../api.ts";
import type { StatusFacts } from "../views/status.ts";

/** The manager's own copy, which it has without a quorum too. */
const LOCAL = { query: { consistency: "local" } } as const;

/** The tasks of this many ailing nodes are read. */
const AILING_NODES_MAX = 50;

const SELF = { Kind: "node", ID: "", Name: "" } as const;

const NO_SWARM: Finding = {
  Code: "node-inactive",
  Level: "warning",
  Subject: SELF,
  Cause: "this machine is not in a swarm",
  Evidence: 'to use one that exists, run "swarm login" or "swarm context use"',
  Next: "to start one here: swarm init",
};

const WORKER: Finding = {
  Code: "check-failed",
  Level: "warning",
  Subject: SELF,
  Cause: "the projects were not checked",
  Evidence: "this node is a worker, and only managers know them",
  Next: "on a manager: swarm status",
};

/** The facts of a node that knows no projects. */
export function onlyHealth(health: Health): StatusFacts {
  const none = undefined;
  return {
    health,
    services: none,
    nodes: none,
    sites: none,
    stacks: none,
    offsite: none,
    tasks: none,
  };
}

/**
 * @param health as `readHealth` has returned it for people
 * @param limited ends a request that takes too long
 */
export async function readStatusFacts(
  api: Requests,
  health: Health,
  limited: <T>(request: Promise<T>) => Promise<T>,
): Promise<StatusFacts> {
  const added: Finding[] = [];
  const withAdded = (): Health => ({ ...health, Findings: [...health.Findings, ...added] });
  /** What a role may not read is unknown too, but no failure. */
  async function settled<T>(what: string, request: Promise<T>): Promise<T | undefined> {
    try {
      return await limited(request);
    } catch (error) {
      if (!(error instanceof SwarmError) || error.code === "cancelled") throw error;
      // Without the services there is nothing to show, and the refusal says what to do.
      if (error.code === "denied" && what === "services") throw error;
      const Cause = `swarmd does not report ${what}`;
      if (error.code === "denied" || health.Findings.some((one) => one.Cause === Cause))
        return undefined;
      const Evidence = messageOf(error);
      added.push({ ...WORKER, Cause, Evidence, Next: "swarm doctor" });
      return undefined;
    }
  }

  const { Swarm: swarm } = await limited(send(api, "GET /info"));
  if (!swarm.ControlAvailable) {
    // A node that is locked, or is joining, has a finding already.
    if (swarm.LocalNodeState === "inactive") added.push(NO_SWARM);
    if (swarm.LocalNodeState === "active") added.push(WORKER);
    return onlyHealth(withAdded());
  }
  const ailing = health.Findings.filter(({ Code, Subject }) => ruleOf(Code) && Subject.ID);
  const node = [...new Set(ailing.map(({ Subject }) => Subject.ID))].slice(0, AILING_NODES_MAX);
  const ofNodes = { query: { ...LOCAL.query, filters: { node, "desired-state": ["running"] } } };
  const [services, nodes, sites, stacks, offsite, tasks] = await Promise.all([
    settled("services", send(api, "GET /services", { query: { ...LOCAL.query, status: true } })),
    settled("nodes", send(api, "GET /nodes", LOCAL)),
    settled("the sites", send(api, "GET /skep/v1/sites", LOCAL)),
    settled("the records of stacks", send(api, "GET /skep/v1/stacks", LOCAL)),
    settled("what is off-site", send(api, "GET /skep/v1/offsite/contents", LOCAL)),
    node.length > 0 ? settled("tasks", send(api, "GET /tasks", ofNodes)) : [],
  ]);
  return { services, nodes, sites, stacks, offsite, tasks, health: withAdded() };
}
