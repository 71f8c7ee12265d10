import assert from "node:assert/strict";
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import type { ServiceMode, ServiceSpec } from "../../contract/api/service-types.ts";
import { secondServers } from "../../contract/second-server.ts";

const ID = "abcdefghijklmnopqrstuvw01";
const TWO: ServiceMode = { Replicated: { Replicas: 2 } };

function server(Name: string, Source: string, Mode?: ServiceMode): ServiceSpec {
  const Mounts = [{ Source, Target: "/var/lib/postgresql/data" }];
  return {
    Name,
    Labels: { [COMPOSE_LABEL]: "true", app: "shop" },
    Mode: Mode ?? { Replicated: { Replicas: 1 } },
    TaskTemplate: { ContainerSpec: { Image: "postgres:17", Mounts } },
  };
}

describe("database servers on storage that a template names", () => {
  /** The source of the service `db`, that of `other`, and the mode of `db`. */
  type Pair = readonly [string, string, ServiceMode?];
  const SHARED: readonly Pair[] = [
    ["rows-{{.Task.Slot}}", "rows-1"],
    ["rows-{{.Task.Slot}}", "rows-2", TWO],
    ["rows-{{.Task.Slot}}", "rows-{{ .Task.Slot }}", TWO],
    // Scaling down to one replica may keep any slot.
    ["rows-{{.Task.Slot}}", "rows-7"],
    ["rows-{{.Task.Slot}}", "rows-3", { ReplicatedJob: { TotalCompletions: 3 } }],
    ["rows-{{.Task.Slot}}", `rows-${ID}`, { Global: {} }],
    ["/srv/{{.Task.Slot}}/docker", "/srv/1/docker"],
    ["{{.Service.Name}}-rows", "db-rows"],
    ["{{.Service.Name}}-{{.Task.Slot}}", "db-{{.Task.Slot}}"],
    ["{{.Service.Labels.app}}", '{{index .Service.Labels "app"}}'],
    ["rows-{{.Service.ID}}", `rows-${ID}`],
    ["{{.Task.Name}}", `db.1.${ID}`],
    ["rows-{{.Node.Hostname}}", "rows-m1"],
    ["rows-{{.Node.ID}}", `rows-${ID}`],
    ["rows-{{.Node.ID}}", "rows-{{- .Node.ID}}"],
    ["{{.Task.Slot}}-{{.Node.ID}}", "{{.Task.Slot}}-{{.Node.ID}}", { ReplicatedJob: {} }],
    ['rows-{{if eq .Task.Slot "1"}}a{{else}}b{{end}}', "rows-a"],
  ];
  const APART: readonly Pair[] = [
    ["rows-{{.Task.Slot}}", "rows-old", { ReplicatedJob: {} }],
    ["{{.Service.Name}}-rows", "{{.Service.Name}}-rows"],
    ["{{.Service.Name}}-rows", "shop-rows"],
    ["{{.Service.ID}}", "{{.Service.ID}}"],
    ["{{.Task.ID}}", "rows"],
    ["rows-{{.Node.Hostname}}", "logs-m1"],
    ["rows-{{.Node.Hostname}}", "rows-test-{{.Node.Hostname}}"],
    ["rows-{{.Node.Hostname}}", "rows-{{.Service.ID}}"],
  ];

  for (const [pairs, count] of [
    [SHARED, 1],
    [APART, 0],
  ] as const)
    for (const [source, otherSource, mode] of pairs)
      it(`${count ? "share" : "do not share"} ${source} and ${otherSource}, whichever comes first`, () => {
        const specs = [server("db", source, mode), server("other", otherSource)] as const;
        for (const [old, added] of [specs, [specs[1], specs[0]]] as const) {
          const found = secondServers([
            { spec: added, before: undefined },
            { spec: old, before: old },
          ]);
          assert.deepEqual(
            found.map(({ service, other, isRefused }) => [service, other, isRefused]),
            count ? [[added.Name, old.Name, true]] : [],
          );
        }
      });
});
