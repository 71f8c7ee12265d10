/** Gives each refusal of a deployment its place in the files. */
import type { Stack } from "../../../compose/load.ts";
import { Problems } from "../../../compose/problems.ts";
import type { StackRefusal } from "../../../contract/stack-changes.ts";
import { SwarmError } from "../../../lib/errors.ts";

export interface Checks {
  readonly stack: string;
  readonly places: Stack["places"];
  readonly refusals: readonly StackRefusal[];
  /** The services that the leader would refuse only as a consequence of `refusals`. */
  readonly affected: ReadonlySet<string>;
  /** The services whose mode would change, and whether each is a job now. */
  readonly changedModes: ReadonlyMap<string, boolean>;
  /** The new services with a site (a domain that the proxy serves) that does not come from the files. */
  readonly keptSites: ReadonlySet<string>;
}

/** @throws SwarmError `invalid` with every error and its place, or else the first refusal that the files have not caused */
export function throwRefusals(checks: Checks, ofLeader: readonly StackRefusal[]): void {
  const { stack, places, affected, changedModes, keptSites } = checks;
  const problems = new Problems();
  const others = ofLeader.filter(({ Kind, Name }) => Kind !== "service" || !affected.has(Name));
  for (const { Kind, Name, Code, Message, Details } of [...checks.refusals, ...others]) {
    const text = `${Kind} ${Name}: ${Message}`;
    // In Compose mode, a service is a job for as long as another one depends on its completion. So an edit elsewhere
    // can change its mode.
    if (Code === "unimplemented" && changedModes.has(Name)) {
      const keep = changedModes.get(Name)
        ? " It was deployed as a job. To keep that, write mode: replicated-job under its deploy key."
        : "";
      throw new SwarmError(
        Code,
        `${text}, so nothing was deployed.${keep} To change its mode, remove it first: swarm service rm ${Name}`,
      );
    }
    const isOfFiles = ["invalid", "exists", "failed-precondition", "not-found"].includes(Code);
    const isAboutStack = Code === "denied" && Details["kind"] === "stack";
    if ((Kind === "service" && !isOfFiles) || isAboutStack)
      throw new SwarmError(Code, text, { details: Details });
    const why =
      Kind !== "service" && Code === "exists"
        ? `the name ${Name} is taken by a ${Kind} of another stack or owner: choose another name`
        : Message;
    const hint =
      keptSites.has(Name) && Details["reason"] === "site-unavailable"
        ? `. To deploy it without its site, add --https ${Name.slice(stack.length + 1)}=`
        : "";
    problems.error(
      places.get(`${Kind}/${Name}/${Details["field"]}/${Details["value"]}`) ??
        places.get(`${Kind}/${Name}/${Details["field"]}`) ??
        places.get(`${Kind}/${Name}`) ??
        // A new version of a secret or config has a number after its name.
        places.get(`${Kind}/${Name.replace(/\.\d+$/, "")}`) ?? { file: stack, line: 1, column: 1 },
      `${Kind} ${Name}: ${why}${hint}`,
      Details.reason,
    );
  }
  problems.throwErrors();
}
