import { buildModule } from "@nomicfoundation/hardhat-ignition/modules";

export default buildModule("Shop", (builder) => {
  const shop = builder.contract("Shop", [5], { libraries: { Prices: builder.library("Prices") } });
  return { branches: builder.contract("Branches", [shop]) };
});
