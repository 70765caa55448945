/** Declares the codes of the features, as the command line does for every process of the product. */
import { declareFeatures } from "../features/declare-features.ts";

declareFeatures();
