// SPDX-License-Identifier: Apache-2.0
// A classic script, so that it sets the theme before the first paint.
(() => {
  const system = matchMedia('(prefers-color-scheme: dark)');
  const stored = () => {
    try {
      return localStorage.getItem('theme');
    } catch {
      return null; // The browser blocks storage.
    }
  };
  const apply = (theme) => {
    document.documentElement.dataset.theme = theme ?? (system.matches ? 'dark' : 'light');
    document.dispatchEvent(new Event('themechange'));
  };
  system.addEventListener('change', () => apply(stored()));
  document.addEventListener('toggletheme', () => {
    apply(document.documentElement.dataset.theme === 'dark' ? 'light' : 'dark');
    localStorage.setItem('theme', document.documentElement.dataset.theme);
  });
  apply(stored());
})();
