/** The images that teams have built. Nodes tag them under a prefix of the team, and services refer to them by id. */
import { listedName, splitTag } from "../contract/api/image.ts";
import type { NodeImage, Team } from "../proto/generated.ts";

/** No registry has such a name (RFC 2606). */
const DOMAIN = ".team.invalid/";
/** The length of a short image id, as it appears in the tag `skep-ID` of an image that was copied between nodes. */
const ID_DIGITS = 12;

export function shortImageId(id: string): string {
  return id.replace("sha256:", "").slice(0, ID_DIGITS);
}

export function teamPrefix(teamId: string): string {
  return teamId + DOMAIN;
}

export function teamTag(teamId: string, name: string): string {
  const [repository, tag] = splitTag(listedName(name));
  return `${teamPrefix(teamId)}${repository.toLowerCase().replace(":", "-")}:${tag}`;
}

export function hasBuilt(team: Team | undefined, id: string): boolean {
  return team?.images.includes(shortImageId(id)) ?? false;
}

/**
 * Whether `reference` names an image that only other teams have built: by its tag, the tag `skep-ID` of a copy between
 * nodes, or any part of its id.
 */
export function isForeignImage(reference: string, own: Team, teams: readonly Team[]): boolean {
  if (reference.includes(DOMAIN) && !reference.startsWith(teamPrefix(own.id))) return true;
  const [, digits] = /(?:^|sha256:|:skep-)([\da-f]+)$/.exec(reference) ?? [];
  if (digits === undefined) return false;
  const start = shortImageId(digits);
  return teams.some(({ images }) =>
    images.some((id) => id.startsWith(start) && !hasBuilt(own, id)),
  );
}

/**
 * Whether a node's image is the team's own, or no team's. Its tags are checked as well as its id, because an uploaded
 * image has its team's tag before the team's record lists it.
 */
export function mayUseImage({ id, tags }: NodeImage, own: Team, teams: readonly Team[]): boolean {
  return hasBuilt(own, id) || ![id, ...tags].some((one) => isForeignImage(one, own, teams));
}
