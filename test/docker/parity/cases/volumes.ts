import { del, filtered, get, post, type Step } from "../step.ts";

const ACCESS = { Scope: "single", Sharing: "none", MountVolume: { FsType: "ext4" } };
const SPEC = {
  Group: "fast",
  AccessMode: ACCESS,
  AccessibilityRequirements: { Requisite: [{ Segments: { zone: "a" } }] },
  CapacityRange: { RequiredBytes: 1 << 20, LimitBytes: 2 << 20 },
  Availability: "active",
};
const VOLUME = { Name: "data", Driver: "csi", Labels: { a: "b" }, DriverOpts: { x: "y" } };

const create = (spec: object, more: object = {}): Step =>
  post("/volumes/create", { ...VOLUME, ClusterVolumeSpec: spec, ...more });
/** Skep says why the volume is pending. */
const read = get("/volumes/data", { adds: ["Status"] });
const update = (version: string): Step => ({
  method: "PUT",
  path: `/volumes/{volume}?version=${version}`,
  body: { Spec: { ...SPEC, Availability: "drain" } },
  updates: "/volumes/{volume}",
});

/** Cluster volumes as objects. Neither swarm has their plugin, so they stay pending. */
export const CLUSTER_VOLUMES: readonly Step[] = [
  { ...create(SPEC), learn: { volume: "ClusterVolume.ID" } },
  read,
  { ...create(SPEC), says: "volume data already exists" },
  create({}, { Name: "other" }),
  filtered("/volumes", { driver: ["csi"] }, { adds: ["Status"] }),
  filtered("/volumes", { label: ["a=b"] }, { adds: ["Status"] }),
  get("/v1.41/volumes/data"),
  update("x"),
  update("{v}"),
  read,
  del("/volumes/data?force=1"),
  get("/volumes/data"),
  { ...create(SPEC, { Driver: "" }), differs: { status: 400, why: "no plugin could create it" } },
  del("/volumes/data", { differs: { status: 404, why: "it was not created" } }),
];
