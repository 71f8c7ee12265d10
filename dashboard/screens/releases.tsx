import type { JSX } from "preact";
import { ago } from "../../lib/ago.ts";
import { clockText } from "../core/text.ts";
import { shortImage } from "../../contract/views/service-changes.ts";
import type { StackRecord } from "../../contract/api/stack-record-types.ts";
import type { Answer } from "../use-answer.ts";

/** The last deployments and rollbacks of a stack, the newest first, each with the images that it brought. */
export function ReleaseList(props: {
  readonly name: string;
  readonly stacks: Answer<readonly StackRecord[]>;
  readonly now: number;
}): JSX.Element {
  const { name, stacks, now } = props;
  const { value, error } = stacks;
  if (error !== "") return <p class="banner">The releases cannot be read: {error}</p>;
  const releases = value?.find(({ Name }) => Name === name)?.Releases ?? [];
  if (value && releases.length === 0) return <p class="quiet">No release is recorded.</p>;
  const rows = releases.map(({ Images, ...release }, at) => ({
    ...release,
    images: Images.filter((image) => !releases[at - 1]?.Images.includes(image)),
  }));
  return (
    <ol class="revisions">
      {rows.toReversed().map(({ Number: number, At, Person, images, ...release }) => (
        <li key={number}>
          <h3>
            Release {number} {release.IsServing && <b class="badge">serving</b>}{" "}
            {!["done", "unknown"].includes(release.State) && (
              <b class="badge">{release.State.replace("-", " ")}</b>
            )}
          </h3>
          <p class="quiet" title={clockText(At)}>
            {ago(At, now)}
            {Person && ` by ${Person}`}
            {release.ReturnsTo && `, back to release ${release.ReturnsTo}`}
            {release.Files && `, from ${release.Files.join(", ")}`}
          </p>
          {release.Reason && <p class="quiet">{release.Reason}</p>}
          <ul>
            {images.map((image) => (
              <li key={image}>{shortImage(image)}</li>
            ))}
          </ul>
        </li>
      ))}
    </ol>
  );
}
