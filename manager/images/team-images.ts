/** Uploads and lists of images by the members of a team. */
import { nameIn, pinnedId } from "../../contract/api/image.ts";
import { SwarmError } from "../../lib/errors.ts";
import { hasBuilt, shortImageId, teamPrefix, teamTag } from "../../model/team-images.ts";
import type { Inventory, NodeImage, PushImageWork, Team } from "../../proto/generated.ts";
import type { Transaction } from "../store/transaction.ts";
import type { ImageCopies } from "./images.ts";
import { UNKNOWN_ID } from "./uploads.ts";

/** Ids that are remembered for a team, besides those of the images that the swarm keeps. */
const TEAM_IMAGES_MAX = 2_000;

/**
 * Restricts the push of a team member, so that it moves only the team's own tag. Throws `denied` unless it is the
 * upload of a build.
 */
export function teamPush(team: Team, request: PushImageWork): PushImageWork {
  const { name, upload, toOneNode } = request;
  if (!upload || !toOneNode || nameIn(name) === "")
    throw new SwarmError(
      "denied",
      "only an admin may push an image to the nodes: deploy with --build instead, as in swarm up --build",
    );
  // Replace the id, so that the client must send the archive. Otherwise knowing the id of an image on a node would make
  // it the team's.
  return { ...request, name: teamTag(team.id, name), upload: { ...upload, id: UNKNOWN_ID } };
}

export function noteBuilt(
  tx: Transaction,
  teamId: string,
  { id, configId, engineId }: NodeImage,
): void {
  const team = tx.view.team.resolve(teamId);
  const kept = new Set([...tx.view.keptImage.all()].map(({ imageId }) => shortImageId(imageId)));
  const all = new Set([
    ...[id, configId, engineId].filter(Boolean).map(shortImageId),
    ...team.images,
  ]);
  tx.update("team", {
    ...team,
    images: [...all].filter((one, at) => at < TEAM_IMAGES_MAX || kept.has(one)),
  });
}

/** The team's images, under the names that it gave them. */
export async function listTeamImages(
  team: Team,
  copies: Pick<ImageCopies, "list">,
  reference: string,
  signal: AbortSignal,
): Promise<Inventory> {
  const isName = reference !== "" && pinnedId(reference) === undefined;
  const found = await copies.list(isName ? teamTag(team.id, reference) : reference, signal);
  const prefix = teamPrefix(team.id);
  const own = found.images.filter(({ id }) => hasBuilt(team, id));
  const namesOf = ({ tags }: NodeImage): readonly string[] =>
    tags.flatMap((tag) => (tag.startsWith(prefix) ? tag.slice(prefix.length) : []));
  const names = new Set(own.flatMap(namesOf));
  const images = own.map((image) => ({
    ...image,
    tags: [...new Set([...namesOf(image), ...image.tags.filter((tag) => names.has(tag))])],
    digests: [],
  }));
  return { ...found, images };
}
