import type { LeftData } from "./api/data-types.ts";

const TEXTS: Readonly<Record<string, (name: string, owner: string, reason: string) => string>> = {
  bind: (name, owner) => `the bind mount ${name} of ${owner} is not copied`,
  device: (name, owner) =>
    `volume ${name} of ${owner} has driver options, such as a directory of its node, and is not copied`,
  anonymous: (name, owner) =>
    `the anonymous volume at ${name} in ${owner} is not copied, and ends with its task`,
  global: (name, owner) => `volume ${name} belongs to the global service ${owner}`,
  blocked: (name, owner, reason) => `volume ${name} of ${owner} cannot be moved: ${reason}`,
  "left-behind": (name, owner) => `volume ${name} has data that ${owner} has left behind`,
  unused: (name, owner) =>
    owner === ""
      ? `volume ${name} has data that belongs to no service`
      : `volume ${name} has data that no replica uses, but ${owner} mounts that name (see swarm volume choose --replica)`,
  waits: (name, owner) => `${owner} will wait for its volume ${name}`,
  "waits-for-bind": (name, owner) => `${owner} will wait for its directory ${name}`,
  "waits-for-machine": (_, owner) => `${owner} will wait, because its stack keeps to one machine`,
  "leaves-bind": (name, owner) =>
    `${owner} will start on another node that has a directory ${name}, without the data of this one`,
  "starts-empty": (name, owner) => `${owner} will start elsewhere without its volume ${name}`,
};

export function leftDataText({ Kind, Name, Service, Slot, Reason }: LeftData): string {
  const owner = Slot === 0 ? Service : `${Service}.${Slot}`;
  return TEXTS[Kind]?.(Name, owner, Reason) ?? `${Name} stays on its node`;
}
