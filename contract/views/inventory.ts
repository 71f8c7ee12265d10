/** The images and volumes of all nodes, and the services that use objects. */
import { byName } from "../../lib/by-name.ts";
import type { NodeImage, NodeVolume } from "../api/data-types.ts";
import { isCopyTag, pinnedId, withDefaultTag } from "../api/image.ts";
import type { Service } from "../api/service-types.ts";
import type { SecretOrConfig } from "../api/types.ts";
import { containerSpecs } from "./containers.ts";
import { siteSecrets } from "../sites/site-secrets.ts";

export interface SwarmImage {
  readonly Name: string;
  readonly ID: string;
  readonly Size: number;
  readonly CreatedAt: string;
  readonly copies: readonly NodeImage[];
}

/** The names that users gave the image; failing that, those that it was sent or pulled by. */
function namesOf({ Tags, Digests }: NodeImage): readonly string[] {
  const given = Tags.filter((tag) => !isCopyTag(tag));
  const pulled = Digests.map((name) => name.replace(/@.*/, ""));
  return [...new Set([given, Tags, pulled].find((names) => names.length > 0) ?? ["<none>"])];
}

/** Each name of each image, sorted by name, the newest first. */
export function swarmImages(images: readonly NodeImage[]): readonly SwarmImage[] {
  const byKey = new Map<string, SwarmImage & { readonly copies: NodeImage[] }>();
  for (const image of images)
    for (const Name of namesOf(image)) {
      const { ID, Size, CreatedAt } = image;
      const row = byKey.get(`${ID} ${Name}`) ?? { Name, ID, Size, CreatedAt, copies: [] };
      row.copies.push(image);
      byKey.set(`${ID} ${Name}`, row);
    }
  const all = [...byKey.values()];
  return all.toSorted((a, b) => byName(a.Name, b.Name) || b.CreatedAt.localeCompare(a.CreatedAt));
}

/** Whether the service's spec names the image, by its id, a digest, or else its tag. */
export function usesImage({ Spec }: Service, image: SwarmImage): boolean {
  return containerSpecs(Spec).some(({ Image = "" }) => refersTo(Image, image));
}

function refersTo(reference: string, { ID, Name, copies }: SwarmImage): boolean {
  const pinned = pinnedId(reference);
  if (pinned === undefined) return withDefaultTag(reference) === Name;
  const isMeant = ({ EngineID, Digests }: NodeImage): boolean =>
    EngineID === pinned || Digests.some((one) => one.endsWith(pinned));
  return pinned === ID || copies.some(isMeant);
}

export function usesObject(
  { Spec }: Service,
  kind: "secret" | "config",
  { ID: id, Spec: { Name } }: SecretOrConfig,
): boolean {
  if (kind === "secret" && siteSecrets(Spec).some(([, name]) => name === Name)) return true;
  return containerSpecs(Spec).some(
    ({ Secrets = [], Configs = [] }) =>
      Secrets.some((one) => one.SecretID === id) || Configs.some((one) => one.ConfigID === id),
  );
}

/** Whether no service needs the volume, and its node has said that no container has it. */
export function isUnused({ Users, IsMounted, IsProtected, IsReachable }: NodeVolume): boolean {
  return Users.length === 0 && !IsMounted && !IsProtected && IsReachable !== false;
}

/** `service.slot`, or the name of a global service. */
export function userName({ Service: name, Slot }: NodeVolume["Users"][number]): string {
  return Slot ? `${name}.${Slot}` : name;
}

/** The note for a replica that has no task on the copy: `left`, `stopped`, or nothing. */
export function userNote({ HasLeft, TaskID }: NodeVolume["Users"][number]): string {
  if (HasLeft) return "left";
  return TaskID === "" ? "stopped" : "";
}

/** {@link userName} with {@link userNote}: `db.1 (stopped)`. */
export function userText(user: NodeVolume["Users"][number]): string {
  const note = userNote(user);
  return note === "" ? userName(user) : `${userName(user)} (${note})`;
}
