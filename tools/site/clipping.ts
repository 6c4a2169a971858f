/**
 * Describes the content that a reader cannot see in full: what is cut off, scrolls sideways, or sticks out of its box.
 * Only diagrams and terminal tables may scroll. Runs in the browser, so it can use nothing around it.
 */
export function findClipped(): string[] {
  const html = document.documentElement;
  const faults = html.scrollWidth > html.clientWidth ? [`the page is ${html.scrollWidth} px wide`] : [];
  for (const element of html.querySelectorAll('.vp-doc, .vp-doc *, .outline-link, .VPSidebar, .VPNavBar')) {
    // Inline and hidden elements have no box of their own.
    if (element.clientWidth === 0) continue;
    const report = (fault: string) =>
      faults.push(`${element.localName} "${element.textContent.trim().slice(0, 40)}" ${fault}`);
    const { overflowX, overflowY } = getComputedStyle(element);
    const mayScroll = element.matches('pre.columns') && overflowX === 'auto';
    const extraWidth = element.scrollWidth - element.clientWidth;
    const extraHeight = element.scrollHeight - element.clientHeight;
    // Both sizes are rounded, so they can differ by a pixel.
    if (extraWidth > 1 && !mayScroll) report(`is ${extraWidth} px too wide`);
    if (extraHeight > 1 && ['hidden', 'clip'].includes(overflowY)) report(`is ${extraHeight} px too high`);
  }
  return faults;
}
