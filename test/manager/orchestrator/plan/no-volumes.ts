import { Locator } from "../../../../model/data/locator.ts";
import type { VolumeLookup } from "../../../../model/data/volume-copies.ts";
import type { Service } from "../../../../proto/generated.ts";

const volumes: VolumeLookup = {
  copies: () => [],
  claimedBy: () => [],
  imageCopies: () => [],
  filledImageCopies: () => [],
  mounting: () => [],
  binding: () => [],
  nodesWith: () => [],
  bindingBelow: () => [],
  machineGroup: () => [],
  isMissingEverywhere: () => false,
  directory: () => undefined,
  directoriesIn: () => [],
  service: () => undefined,
  node: () => undefined,
};

/** The part of a plan's context for a cluster without records of volumes. */
export const noVolumes = (service: Service) => ({
  volumes,
  locator: new Locator(service, volumes),
  tasksOf: () => [],
  unmet: [],
  isDelayed: () => false,
  available: () => new Set<number>(),
  noteDown: () => {},
  otherWriters: () => [],
  handoverHold: () => undefined,
  hasUnconfirmed: () => false,
});
