// Plays broadcast traffic in ns-3, for compare.py. No part of T-MESH links against it.
//
// Input:  radio, stations, bytes above the MAC, number of links; then "i j" for each link;
//         then "seconds station" for each frame.
// Output: the delay in seconds of each reception.

#include <iostream>
#include <map>

#include "ns3/core-module.h"
#include "ns3/lr-wpan-module.h"
#include "ns3/mobility-helper.h"
#include "ns3/propagation-module.h"
#include "ns3/single-model-spectrum-channel.h"
#include "ns3/yans-wifi-helper.h"

using namespace ns3;

static std::map<uint64_t, Time> queuedAt;

static void SendFrame(Ptr<NetDevice> device, uint32_t size) {
  auto packet = Create<Packet>(size);
  queuedAt[packet->GetUid()] = Simulator::Now();
  device->Send(packet, device->GetBroadcast(), 0x86dd);
}

static bool PrintDelay(Ptr<NetDevice>, Ptr<const Packet> packet, uint16_t, const Address&) {
  std::cout << (Simulator::Now() - queuedAt.at(packet->GetUid())).GetSeconds() << "\n";
  return true;
}

static NetDeviceContainer InstallWifi(NodeContainer nodes, Ptr<PropagationLossModel> loss) {
  auto channel = CreateObject<YansWifiChannel>();
  channel->SetPropagationLossModel(loss);
  channel->SetPropagationDelayModel(CreateObject<ConstantSpeedPropagationDelayModel>());
  YansWifiPhyHelper phy;
  phy.SetChannel(channel);
  WifiMacHelper mac;
  mac.SetType("ns3::AdhocWifiMac");
  WifiHelper wifi;
  wifi.SetStandard(WIFI_STANDARD_80211a);
  wifi.SetRemoteStationManager("ns3::ConstantRateWifiManager");
  return wifi.Install(phy, mac, nodes);
}

static NetDeviceContainer InstallWpan(NodeContainer nodes, Ptr<PropagationLossModel> loss) {
  auto channel = CreateObject<SingleModelSpectrumChannel>();
  channel->AddPropagationLossModel(loss);
  auto& wpan = *new LrWpanHelper;  // its destructor would dispose of the channel
  wpan.SetChannel(channel);
  auto devices = wpan.Install(nodes);
  wpan.AssociateToPan(devices, 1);
  return devices;
}

int main() {
  std::string radio;
  uint32_t stations, size, links;
  std::cin >> radio >> stations >> size >> links;
  NodeContainer nodes(stations);
  MobilityHelper().Install(nodes);

  auto loss = CreateObject<MatrixPropagationLossModel>();
  auto place = [&](uint32_t i) { return nodes.Get(i)->GetObject<MobilityModel>(); };
  loss->SetDefaultLoss(200);  // dB
  for (uint32_t i, j; links-- && std::cin >> i >> j;) loss->SetLoss(place(i), place(j), 70);

  auto devices = radio == "802.11" ? InstallWifi(nodes, loss) : InstallWpan(nodes, loss);
  for (uint32_t i = 0; i < stations; i++) {
    devices.Get(i)->SetReceiveCallback(MakeCallback(PrintDelay));
  }
  double seconds;
  for (uint32_t source; std::cin >> seconds >> source;) {
    Simulator::Schedule(Seconds(seconds), SendFrame, devices.Get(source), size);
  }
  Simulator::Run();
  Simulator::Destroy();
}
