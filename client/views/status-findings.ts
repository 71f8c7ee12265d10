/** What the status shows although the doctor has no finding for it. */
import type { Service } from "../../contract/api/service-types.ts";
import type { Finding } from "../../contract/api/skep-types.ts";
import type { StackRecord } from "../../contract/api/stack-record-types.ts";
import type { Site } from "../../contract/sites/site-types.ts";
import { namesText } from "../../lib/counted.ts";
import { groupBy } from "../../lib/group-by.ts";
import { shellWord } from "../../lib/words.ts";
import { stackOf } from "../../contract/views/stacks.ts";
import { serviceName } from "../../contract/views/swarm.ts";

/** The doctor reports a rollback for an hour. One at night must still be seen in the morning, so it stays until the next release. */
function failedUpdate(service: Service, record: StackRecord | undefined): Finding | undefined {
  const { State, Failure, ChangedSince, CompletedAt = "" } = service.UpdateStatus ?? {};
  const isReleasedSince = Date.parse(record?.Releases.at(-1)?.At ?? "") > Date.parse(CompletedAt);
  if (State !== "rollback_completed" || !Failure || ChangedSince || isReleasedSince)
    return undefined;
  const Name = serviceName(service);
  return {
    Code: "update-rolled-back",
    Level: "note",
    Subject: { Kind: "service", ID: service.ID, Name },
    Cause: `the update of service ${Name} failed, and was rolled back`,
    Evidence: Failure,
    Next: `swarm service history ${shellWord(Name)}`,
  };
}

/** The sites are read at another moment than the findings, and a backup stops replicas without one. */
function downSite(service: Service, sites: readonly Site[]): Finding | undefined {
  const site = sites.find(({ State, Stopped }) => State === "down" && !Stopped);
  if (!site) return undefined;
  const Name = serviceName(service);
  const isHeld = Boolean(service.HeldSlots?.length);
  return {
    Code: "tasks-missing",
    Level: isHeld ? "note" : "broken",
    Subject: { Kind: "service", ID: service.ID, Name },
    Cause: `visitors of ${site.URL} get status 503`,
    Evidence: `service ${Name} ${isHeld ? "is stopped while its volumes are copied" : "has no ready task"}`,
    Next: `swarm service ps ${shellWord(Name)}`,
  };
}

/** Failed updates and sites that are down, unless one of `findings` explains them. */
export function unreported(
  findings: readonly Finding[],
  services: readonly Service[],
  sites: readonly Site[],
  records: ReadonlyMap<string, StackRecord>,
): readonly Finding[] {
  const parts = findings.flatMap((finding) => [finding, ...(finding.Effects ?? [])]);
  const about = groupBy(parts, ({ Subject }) => Subject.ID);
  const sitesOf = groupBy(sites, ({ ServiceID }) => ServiceID);
  return services.flatMap((service) => {
    const own = about.get(service.ID) ?? [];
    const isUpdateTold = own.some(({ Code }) => Code === "update-rolled-back");
    const isOutageTold = own.some(
      ({ Code, Level }) =>
        Level === "broken" || Code === "tasks-missing" || Code === "dependency-unmet",
    );
    return [
      !isOutageTold && downSite(service, sitesOf.get(service.ID) ?? []),
      !isUpdateTold && failedUpdate(service, records.get(stackOf(service))),
    ].flatMap((one) => one || []);
  });
}

/** If one service was rolled back while others of its release were updated, its finding names those, and the command that rolls them back. */
export function withWayBack(
  findings: readonly Finding[],
  services: readonly Service[],
  records: ReadonlyMap<string, StackRecord>,
): readonly Finding[] {
  const byId = new Map(services.map((service) => [service.ID, service]));
  const byStack = groupBy(services, stackOf);
  return findings.map((finding) => {
    const service = finding.Code === "update-rolled-back" && byId.get(finding.Subject.ID ?? "");
    if (!service || !service.UpdateStatus?.Failure) return finding;
    const stack = stackOf(service);
    const releasedMs = Date.parse(records.get(stack)?.Releases.at(-1)?.At ?? "");
    const isOfRelease = ({ UpdateStatus }: Service): boolean =>
      Date.parse(UpdateStatus?.StartedAt ?? "") >= releasedMs;
    const ahead = (byStack.get(stack) ?? []).filter(
      (one) => one.UpdateStatus?.State === "completed" && isOfRelease(one),
    );
    if (!isOfRelease(service) || ahead.length === 0) return finding;
    return {
      ...finding,
      Cause: `${finding.Cause}, but ${namesText(ahead.map(serviceName))} ${ahead.length === 1 ? "runs" : "run"} the new release`,
      Next: `${finding.Next}; to take the whole project back: swarm stack rollback ${shellWord(stack)}`,
    };
  });
}
