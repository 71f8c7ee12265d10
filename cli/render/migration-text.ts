import { obstaclesText } from "../../client/hosts/prerequisites.ts";
import type { Plan } from "../../client/migrate/core/plan.ts";
import { PRODUCT_NAMES, sourceOf } from "../../client/migrate/core/snapshot.ts";
import { printable } from "./printable.ts";
import { renderTable } from "./table.ts";

function dataText({ Data, DataHosts, Copies }: Plan["Services"][number]): string {
  const others = [...new Set(Copies.map(({ Hostname }) => Hostname))].filter(
    (host) => !DataHosts.includes(host),
  );
  const where = DataHosts.length > 0 ? ` on ${DataHosts.join(", ")}` : "";
  return `${Data.join(", ")}${where}${others.length > 0 ? ` (${where && "other "}copies on ${others.join(", ")})` : ""}`;
}

function servicesText({ Services }: Plan): string {
  if (Services.length === 0) return "";
  const rows = Services.map((service) => [
    service.Name,
    service.IsFinishedJob ? "none: the job has ended" : `${service.Tasks}`,
    dataText(service),
  ]);
  return renderTable([["SERVICE", "TASKS RESTARTED", "DATA"], ...rows]);
}

function listsText({ Networks, Configs, Secrets, Containers }: Plan): string {
  return Object.entries({ Networks, Configs, Secrets, "Containers to reconnect": Containers })
    .filter(([, names]) => names.length > 0)
    .map(([title, names]) => `${title}: ${names.join(", ")}\n`)
    .join("");
}

function orderText({ Target, Hosts, FirstManager, DowntimeSeconds, GraceSeconds }: Plan): string {
  const old = PRODUCT_NAMES[sourceOf(Target)];
  const next = PRODUCT_NAMES[Target];
  const form = `${next}'s swarm is created on ${FirstManager}, and gets the networks, configs and secrets.`;
  const stop = `The services stop in ${old}, those with data last. The hosts leave ${old}, ${Hosts.at(-1)?.Hostname} last.`;
  const steps = [
    ...(Target === "skep" ? [`${form} The services keep running.`, stop] : [stop, form]),
    `The services start in ${next}, those with data first and on the hosts that have it.`,
    "The nodes get their roles back.",
  ];
  return (
    `${steps.map((step, at) => `${at + 1}. ${step}\n`).join("")}\n` +
    `All services move together, because tasks of ${old} and of ${next} cannot reach each other.\n` +
    `They are down for about ${DowntimeSeconds} s, plus their own time to start, and up to ${GraceSeconds} s more if they do not stop when asked.\n`
  );
}

export function planText(plan: Plan): string {
  const { Target, Hosts, Notes, Blockers } = plan;
  const hosts = Hosts.map(({ Hostname, Role, Tasks, Destination }) => [
    Hostname,
    Role,
    `${Tasks}`,
    Destination,
  ]);
  const parts = [
    `Plan to move from ${PRODUCT_NAMES[sourceOf(Target)]} to ${PRODUCT_NAMES[Target]}\n`,
    renderTable([["HOST", "ROLE", "TASKS", "REACHED AT"], ...hosts]),
    servicesText(plan),
    listsText(plan),
    orderText(plan),
    Notes.length > 0 ? `Notes:\n${obstaclesText(Notes)}` : "",
    Blockers.length > 0
      ? `This blocks the move:\n${obstaclesText(Blockers)}`
      : "Nothing blocks the move.\n",
  ];
  return parts.filter(Boolean).join("\n").split("\n").map(printable).join("\n");
}
