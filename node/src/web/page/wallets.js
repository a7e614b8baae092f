// Adds the network to MetaMask and other browser wallets.
//
// Wallets announce themselves (EIP-6963). No button is shown if there is no wallet, or if a wallet could not reach
// the node's RPC.

import { make, sentence } from "./dom.js";
import { chain } from "./live.js";
import { settings } from "./settings.js";
import { plain } from "./text.js";

/** The maximum number of wallet buttons. */
const MOST = 8;

/** A button for each wallet. */
export const wallets = make("span", { class: "wallets" });

const known = new Set();

addEventListener("eip6963:announceProvider", async ({ detail }) => {
  const { info, provider } = detail ?? {};
  const { rpc } = await settings;
  if (!rpc || !info || !provider || known.has(info.uuid) || known.size === MOST) return;
  known.add(info.uuid);
  const button = make(
    "button",
    { type: "button", onclick: add },
    "Add to ",
    make("bdi", null, plain(info.name, 24)),
  );
  const answer = make("span", { role: "status" });
  wallets.append(button, answer);

  async function add() {
    answer.textContent = "";
    try {
      await provider.request({ method: "wallet_addEthereumChain", params: [await description(rpc)] });
      answer.textContent = "✓ added";
    } catch (error) {
      answer.textContent = sentence(plain(error?.message ?? "the wallet rejected the request"));
    }
  }
});
dispatchEvent(new Event("eip6963:requestProvider"));

/** The network parameters for a wallet, which match those of `synod testnet status`. */
async function description(rpc) {
  const { chain_id: id } = await chain.known();
  return {
    chainId: `0x${id.toString(16)}`,
    chainName: `Synod ${id}`,
    nativeCurrency: { name: "SYN", symbol: "SYN", decimals: 18 },
    // MetaMask accepts each RPC URL only once, and every reset of a test network creates a new chain. The path makes
    // the URL unique, and nodes ignore it.
    rpcUrls: [`${rpc}/${id}`],
    blockExplorerUrls: [location.origin],
  };
}
