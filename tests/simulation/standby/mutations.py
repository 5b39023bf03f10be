from tests.simulation.detection import Hunts
from tests.simulation.standby.scenario import SCENARIO
HUNTS = Hunts(SCENARIO)
