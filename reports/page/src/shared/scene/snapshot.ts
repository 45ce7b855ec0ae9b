// Saves the current diagram as a PNG, for slides and handouts.

import { download } from "../stored";

/** An SVG image cannot use the page's stylesheets, so these styles are inlined on each element. */
const STYLES = [
  "fill",
  "fill-opacity",
  "stroke",
  "stroke-width",
  "stroke-opacity",
  "stroke-dasharray",
  "stroke-linecap",
  "stroke-linejoin",
  "opacity",
  "paint-order",
  "font-family",
  "font-size",
  "font-weight",
  "text-anchor",
];
const PIXELS_PER_POINT = 2;
const MARGIN = 24;

export async function savePicture(picture: SVGSVGElement, name: string): Promise<void> {
  const copy = picture.cloneNode(true) as SVGSVGElement;
  const copies = copy.querySelectorAll<SVGElement>("*");
  picture.querySelectorAll("*").forEach((original, index) => {
    const style = getComputedStyle(original);
    STYLES.forEach((key) => copies[index]!.style.setProperty(key, style.getPropertyValue(key)));
  });
  const image = new Image();
  image.src = `data:image/svg+xml,${encodeURIComponent(new XMLSerializer().serializeToString(copy))}`;
  await image.decode();
  const canvas = document.createElement("canvas");
  canvas.width = (image.width + 2 * MARGIN) * PIXELS_PER_POINT;
  canvas.height = (image.height + 2 * MARGIN) * PIXELS_PER_POINT;
  const context = canvas.getContext("2d")!;
  context.fillStyle = getComputedStyle(document.body).backgroundColor;
  context.fillRect(0, 0, canvas.width, canvas.height);
  context.scale(PIXELS_PER_POINT, PIXELS_PER_POINT);
  context.drawImage(image, MARGIN, MARGIN);
  canvas.toBlob((png) => download(name, png!));
}
