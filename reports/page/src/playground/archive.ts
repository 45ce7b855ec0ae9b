// Writes tar archives. Browsers rename a download that is in a directory or starts with a dot.

import type { Source } from "../shared/backend";

const BLOCK = 512;
const NAME_BYTES_MAX = 100;
/** The offsets of the fields in a header. */
const FIELDS = { mode: 100, size: 124, modified: 136, checksum: 148, type: 156, magic: 257 };
/** GNU tar's entry types. A long name is the content of an entry before its file. */
const TYPES = { file: "0", longName: "L" };

function encode(text: string): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(text);
}

function entry(name: string, text: string, type: string): BlobPart[] {
  const content = encode(text);
  const header = new Uint8Array(BLOCK);
  const setOctal = (offset: number, digits: number, value: number): void =>
    header.set(encode(`${value.toString(8).padStart(digits, "0")}\0`), offset);
  header.set(encode(name).subarray(0, NAME_BYTES_MAX));
  setOctal(FIELDS.mode, 7, 0o600);
  setOctal(FIELDS.size, 11, content.length);
  setOctal(FIELDS.modified, 11, Math.floor(Date.now() / 1000));
  header.set(encode(type), FIELDS.type);
  header.set(encode("ustar  "), FIELDS.magic);
  // The checksum counts its own field as spaces.
  header.set(encode(" ".repeat(8)), FIELDS.checksum);
  const checksum = header.reduce((sum, byte) => sum + byte);
  setOctal(FIELDS.checksum, 6, checksum);
  return [header, content, new Uint8Array((BLOCK - (content.length % BLOCK)) % BLOCK)];
}

/** An archive of one directory. A name may come from a link, and cannot lead outside. */
export function archiveOf(directory: string, files: Source[]): Blob {
  const entries = files.flatMap(({ name, text }) => {
    const parts = `${directory}/${name}`.split(/[/\\]/);
    const path = parts.filter((part) => !/^\.{0,2}$/.test(part)).join("/");
    const isLong = encode(path).length > NAME_BYTES_MAX;
    const longName = isLong ? entry("././@LongLink", `${path}\0`, TYPES.longName) : [];
    return [...longName, ...entry(path, text, TYPES.file)];
  });
  return new Blob([...entries, new Uint8Array(2 * BLOCK)]);
}
