import { IMAGE } from "../../engine.ts";
import { del, filtered, get, post, type Step } from "../step.ts";

/** Every API version that Docker Engine 28 supports. */
const VERSIONS = Array.from({ length: 28 }, (_, index) => `1.${24 + index}`);

/** Fields that some of the versions have, and later ones that none of them has. Restrictions are left out: only Docker drops those. */
const SPEC = {
  TaskTemplate: {
    ContainerSpec: {
      Image: IMAGE,
      CapabilityAdd: ["CAP_CHOWN"],
      Healthcheck: { Test: ["CMD", "x"], Interval: 1e9, StartPeriod: 1e9, StartInterval: 2e9 },
      OomScoreAdj: 5,
      ReadOnly: true,
      Mounts: [{ Type: "tmpfs", Target: "/t" }],
      Privileges: { SELinuxContext: { Disable: true } },
    },
    Placement: { Constraints: ["node.labels.never==1"], MaxReplicas: 2 },
    Resources: {
      Limits: { MemoryBytes: 64 << 20 },
      MemorySwappiness: 10,
    },
  },
};

function inVersion(version: string): readonly Step[] {
  const at = `/v${version}`;
  const web = { ...SPEC, Name: "web" };
  const template = { Name: "tmpl", Data: "eA==", Templating: { Name: "golang" } };
  return [
    get(`${at}/_ping`),
    // Skep warns about the fields that it ignores, and Docker about an image that it cannot pin.
    post(`${at}/services/create`, web, { compare: "nothing" }),
    get(`${at}/services/web`),
    get(`${at}/services?status=true`),
    post(
      `${at}/services/web/update?version={v}`,
      { ...web, Labels: { a: "b" } },
      {
        compare: "nothing",
        updates: `${at}/services/web`,
      },
    ),
    get(`${at}/services/web`, { compare: "fields" }),
    filtered(`${at}/tasks`, { service: ["nope"] }),
    del(`${at}/services/web`),
    get(`${at}/services/web`),
    post(`${at}/services/create`, { Name: "a b", ...SPEC }),
    post(`${at}/services/create`, { Mode: { ReplicatedJob: {} } }),
    post(`${at}/configs/create`, template, { compare: "fields" }),
    del(`${at}/configs/tmpl`),
    get(`${at}/nodes/{node}`, { compare: "fields" }),
    get(`${at}/swarm`, { compare: "fields" }),
    // For a moment, Docker still has the ingress network of the swarm that it left, and calls the name ambiguous.
    get(`${at}/networks/ingress`, {
      compare: "fields",
      until: ({ Name }: { Name?: string }) => Name === "ingress",
    }),
    get(`${at}/nope`),
  ];
}

/** The same requests in every version. */
export const EACH_VERSION: readonly Step[] = VERSIONS.flatMap(inVersion);

const NEWER = { status: 200, why: "the swarm's part speaks newer versions than the engine" };

/** Versions that the engine does not support, and other ways to write a version. */
export const OTHER_VERSIONS: readonly Step[] = [
  ...[
    "1.0",
    "1.12",
    "1.23",
    "0.0",
    "1",
    "1.99",
    "2.0",
    "99999999999.1",
    "1.41.0",
    "1.041",
    "01.41",
  ].map((version) => get(`/v${version}/nodes`, { compare: "fields" })),
  ...["x", "", "1.x", "-1.41"].map((version) => get(`/v${version}/nodes`)),
  ...["1.52", "1.53", "1.54", "1.55"].map((version) =>
    get(`/v${version}/nodes`, { differs: NEWER }),
  ),
  get("/v1.56/nodes"),
];
