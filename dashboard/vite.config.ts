import { defineConfig } from 'vitest/config'

export default defineConfig({
  // The server replaces this placeholder in each response.
  html: { cspNonce: 'CSP_NONCE' },
  build: {
    outDir: '../services/apiserver/internal/features/dashboard/dist',
    emptyOutDir: true,
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    license: { fileName: 'assets/licenses.txt' },
    reportCompressedSize: false,
    chunkSizeWarningLimit: 600,
    // "use client" concerns only server rendering.
    rolldownOptions: { onLog: (level, log, report) => log.code === 'MODULE_LEVEL_DIRECTIVE' || report(level, log) },
  },
  test: { include: ['src/**/*.test.ts'] },
})
